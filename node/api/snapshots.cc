// Snapshots and Trash.
#include "node/api/core.h"
#include "node/api/operations.h"
#include "node/client/remote/directory_cursor.h"
#include "node/client/remote/remote_trash.h"
#include "node/model/schema/snapshot.h"

namespace vortex {
namespace {

using node::ClientParts;

std::string snapshots_path(const std::string& directory) {
  return directory + (directory.empty() || directory.ends_with('/') ? "" : "/") + std::string(node::kSnapshotsName);
}

node::RemoteTrash trash_of(ClientParts& parts) { return {parts.env, parts.files, parts.names, parts.timeout}; }

}  // namespace

Snapshot snapshot_of(const std::string& directory, const std::string& name, const node::Inode& inode) {
  return {.name = name,
          .path = snapshots_path(directory) + "/" + name,
          .created = time_of(inode.attributes.modified),
          .unconfirmed = node::is_unconfirmed(inode)};
}

// Both become a part of one path.
vnetfs::Status check_snapshot(const std::string& directory, const std::string& name) {
  RETURN_IF_ERROR(node::Path::parse(directory));
  return node::check_name(name);
}

Task<vnetfs::Result<std::vector<Snapshot>>> list_snapshots(ClientParts& parts, std::string directory) {
  std::vector<Snapshot> all;
  node::DirectoryCursor cursor(parts.names, snapshots_path(directory), parts.timeout);
  while (cursor.more()) {
    CO_ASSIGN_OR_RETURN(const auto page, co_await cursor.next());
    for (const node::ListedInode& entry : page) all.push_back(snapshot_of(directory, entry.name, entry.inode));
  }
  co_return all;
}

Task<vnetfs::Result<std::vector<TrashItem>>> list_trash(ClientParts& parts, std::string path) {
  node::RemoteTrash trash = trash_of(parts);
  CO_ASSIGN_OR_RETURN(auto found, co_await trash.list(std::move(path), node::TrashFilter()));
  std::vector<TrashItem> items;
  for (net::TrashItem& item : found)
    items.push_back({.path = std::move(item.path),
                     .type = static_cast<FileType>(item.type),
                     .size = item.size,
                     .removed = time_of(item.removed),
                     .expires = time_of(item.expires),
                     .id = item.id});
  co_return items;
}

Task<vnetfs::Result<Restored>> restore_trash(ClientParts& parts, std::string path, RestoreOptions options) {
  node::RemoteTrash trash = trash_of(parts);
  node::TrashFilter filter;
  filter.id = options.id;
  CO_ASSIGN_OR_RETURN(const auto tree, co_await trash.restore(path, filter, std::move(options.to)));
  if (tree.found == 0) co_return vnetfs::Error(vnetfs::Code::not_found, path + " is not in the trash");
  co_return Restored{.restored = tree.restored, .skipped = tree.skipped};
}

Task<vnetfs::Result<std::uint64_t>> empty_trash(ClientParts& parts, std::string path) {
  node::RemoteTrash trash = trash_of(parts);
  co_return co_await trash.empty(std::move(path));
}

Result<Snapshot> Snapshots::create(std::string directory, std::string name) {
  if (const auto valid = check_snapshot(directory, name); !valid.ok()) return to_public(valid.error());
  auto make = [&](ClientParts& parts) { return parts.names.create_snapshot(directory, name, parts.timeout); };
  return core_->run<Snapshot>(make, [&](const node::Inode& inode) { return snapshot_of(directory, name, inode); });
}

Result<std::vector<Snapshot>> Snapshots::list(std::string directory) {
  return core_->run<std::vector<Snapshot>>([&](ClientParts& parts) { return list_snapshots(parts, directory); });
}

Status Snapshots::remove(std::string directory, std::string name) {
  if (const auto valid = check_snapshot(directory, name); !valid.ok()) return to_public(valid.error());
  return core_->run<void>(
      [&](ClientParts& parts) { return parts.names.delete_snapshot(directory, name, parts.timeout); });
}

Result<std::vector<TrashItem>> Trash::list(std::string path) {
  return core_->run<std::vector<TrashItem>>([&](ClientParts& parts) { return list_trash(parts, path); });
}

Result<Restored> Trash::restore(std::string path, RestoreOptions options) {
  return core_->run<Restored>([&](ClientParts& parts) { return restore_trash(parts, path, options); });
}

Result<std::uint64_t> Trash::empty(std::string path) {
  return core_->run<std::uint64_t>([&](ClientParts& parts) { return empty_trash(parts, path); });
}

}  // namespace vortex

#include "node/gateway/objects/versioned_tree.h"

#include <algorithm>

#include "node/gateway/objects/bucket_directories.h"
#include "node/gateway/objects/implied_directories.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/model/access/bucket_paths.h"
#include "node/model/protocol/kill_points.h"
#include "node/model/schema/object_places.h"

namespace vnetfs::gateway {

namespace {

// A recursion holds one page for each level.
constexpr std::uint32_t kRecursionPage = 32;

std::string without_final_slash(std::string path) {
  if (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return path;
}

}  // namespace

Task<Result<Versioning>> VersionedTree::versioning(std::string path) {
  CO_ASSIGN_OR_RETURN(const node::Path parsed, node::Path::parse(path));
  auto of_object = [](const std::string& name) {
    return name == kEscapedDirectory || (is_natural(name) && !name.starts_with(kTemporaryCopyPrefix));
  };
  const std::string bucket(node::bucket_of_path(parsed.to_string()));
  if (bucket.empty() || !std::ranges::all_of(parsed.names, of_object)) co_return Versioning::off;
  co_return co_await find_(bucket.substr(1));
}

Task<Result<bool>> VersionedTree::holds_only_versions(std::string directory) {
  node::DirectoryCursor cursor(client_.names, directory, client_.timeout);
  while (cursor.more()) {
    CO_ASSIGN_OR_RETURN(const auto page, co_await cursor.next(kRecursionPage));
    for (const node::ListedInode& entry : page) {
      if (entry.name == kVersionsDirectory) continue;
      CO_ASSIGN_OR_RETURN(const bool deleted, co_await is_deleted(directory + "/" + entry.name, entry.inode));
      if (!deleted) co_return false;
    }
  }
  co_return true;
}

Task<Result<bool>> VersionedTree::is_deleted(std::string path, const node::Inode& inode) {
  if (inode.type != node::FileType::directory || !is_implied(inode)) co_return false;
  CO_ASSIGN_OR_RETURN(const Versioning state, co_await versioning(path));
  if (state == Versioning::off) co_return false;
  const auto deleted = co_await holds_only_versions(without_final_slash(std::move(path)));
  if (deleted.is(Code::not_found) || deleted.is(Code::permission_denied)) co_return deleted.is(Code::not_found);
  co_return deleted;
}

Task<Result<node::Inode>> VersionedTree::stat(std::string path, bool follow) {
  CO_ASSIGN_OR_RETURN(node::Inode inode, co_await client_.names.stat(path, follow, client_.timeout));
  CO_ASSIGN_OR_RETURN(const bool deleted, co_await is_deleted(std::move(path), inode));
  if (deleted) co_return Code::not_found;
  co_return inode;
}

Task<Result<std::vector<node::ListedInode>>> VersionedTree::next_page(node::DirectoryCursor& cursor,
                                                                      std::string directory) {
  if (!directory.ends_with('/')) directory += '/';
  std::vector<node::ListedInode> shown;
  while (shown.empty() && cursor.more()) {
    CO_ASSIGN_OR_RETURN(auto page, co_await cursor.next());
    for (node::ListedInode& entry : page) {
      if (entry.name == kVersionsDirectory) continue;
      CO_ASSIGN_OR_RETURN(const bool deleted, co_await is_deleted(directory + entry.name, entry.inode));
      if (!deleted) shown.push_back(std::move(entry));
    }
  }
  co_return shown;
}

Task<Status> VersionedTree::send(std::string path, node::FileOperation operation, node::Precondition only_if) {
  node::Change change = client_.names.change(client_.timeout);
  change.only_if = std::move(only_if);
  change.interface = node::Interface::versions;
  return client_.files.apply_for_status(std::move(path), std::move(operation), std::move(change));
}

Task<Result<node::Inode>> VersionedTree::edit(std::string path, node::EditRequest request, node::Change change) {
  request.create.reset();
  change.interface = node::Interface::versions;
  return client_.files.edit(std::move(path), std::move(request), std::move(change));
}

Task<Status> VersionedTree::make_directory(std::string path, bool parents, std::uint32_t mode) {
  path = without_final_slash(std::move(path));
  CO_ASSIGN_OR_RETURN(const Versioning state, co_await versioning(path));
  std::vector<std::string> revived;
  for (std::string at = path; state != Versioning::off && !node::is_bucket_path(at); at = parent_of(at)) {
    const auto inode = co_await client_.names.stat(at, false, client_.timeout);
    if (inode.is(Code::not_found) && parents) continue;
    if (!inode.ok()) break;
    CO_ASSIGN_OR_RETURN(const bool deleted, co_await is_deleted(at, *inode));
    if (!deleted) break;
    revived.push_back(at);
  }
  for (const std::string& directory : revived)
    CO_RETURN_IF_ERROR(co_await make_directory_key(client_, directory, std::vector<node::Xattr>()));
  const node::Attributes attributes{.mode = mode};
  CO_RETURN_IF_ERROR(
      co_await client_.names.make_directory(path, parents || !revived.empty(), attributes, client_.timeout));
  co_return Status();
}

Task<Status> VersionedTree::move_entries(std::string from, std::string to) {
  if (to.starts_with(from + "/")) co_return Error(Code::invalid_argument, "cannot move a directory into itself");
  CO_RETURN_IF_ERROR(co_await make_directory(to, true, 0755));
  node::DirectoryCursor cursor(client_.names, from, client_.timeout);
  while (cursor.more()) {
    CO_ASSIGN_OR_RETURN(const auto page, co_await cursor.next(kRecursionPage));
    for (const node::ListedInode& entry : page) {
      if (entry.name == kVersionsDirectory) continue;
      const std::string source = from + "/" + entry.name, target = to + "/" + entry.name;
      Status moved = co_await rename(source, target, node::RenameMode::no_replace, node::Precondition());
      if (moved.is(Code::exists) && entry.inode.type == node::FileType::directory)
        moved = co_await move_entries(source, target);
      if (!moved.ok() && !moved.is(Code::not_found)) co_return moved;
      node::kill_point(client_.env, node::kill_points::kGatewayEntryMoved);
    }
  }
  const Status removed =
      co_await remove_directory(from, from.find("/" + std::string(kTemporaryCopyPrefix)) != from.npos);
  // An implied directory goes with its last entry.
  co_return removed.is(Code::not_found) ? Status() : removed;
}

Task<Status> VersionedTree::rename(std::string from, std::string to, node::RenameMode mode,
                                   node::Precondition only_if) {
  CO_ASSIGN_OR_RETURN(const Versioning at_source, co_await versioning(from));
  CO_ASSIGN_OR_RETURN(const Versioning at_target, co_await versioning(to));
  if (at_source != Versioning::off || at_target != Versioning::off) {
    CO_ASSIGN_OR_RETURN(const node::Inode source, co_await stat(from, false));
    const auto target = co_await client_.names.stat(to, false, client_.timeout);
    bool deleted = false;
    if (target.ok()) {
      CO_ASSIGN_OR_RETURN(deleted, co_await is_deleted(to, *target));
    }
    if (deleted && source.type == node::FileType::directory)
      co_return co_await move_entries(without_final_slash(from), to);
    if (deleted) co_return Error(Code::in_use, to + " is a deleted directory that still has versions");
  }
  node::FileOperation operation = node::op::Rename{std::move(to), mode};
  co_return co_await send(std::move(from), std::move(operation), std::move(only_if));
}

Task<Status> VersionedTree::remove(std::string path, node::Precondition only_if) {
  node::FileOperation operation = node::op::Remove();
  const Status removed = co_await send(path, std::move(operation), std::move(only_if));
  if (removed.is(Code::is_directory)) {
    const auto shown = co_await stat(path, false);
    if (shown.is(Code::not_found)) co_return Code::not_found;
  }
  co_return removed;
}

Task<Status> VersionedTree::remove_directory(std::string path, bool recursive) {
  CO_ASSIGN_OR_RETURN(const Versioning state, co_await versioning(path));
  const bool versioned = state != Versioning::off, is_bucket = node::is_bucket_path(without_final_slash(path));
  if (versioned) {
    path = without_final_slash(std::move(path));
    CO_ASSIGN_OR_RETURN(const node::Inode directory, co_await stat(path, false));
    if (directory.type != node::FileType::directory) co_return Code::not_directory;
  }
  if (recursive && !(versioned && is_bucket))
    co_return co_await node::without_response(
        client_.names.remove_tree(path, client_.timeout, node::Interface::versions));
  const Status removed = co_await client_.names.remove(path, node::RemoveWhat::directory, client_.timeout);
  if (!versioned || !removed.is(Code::not_empty)) co_return removed;
  if (is_bucket)
    co_return Error(Code::not_empty, path + " is a bucket with versions; delete its objects and their versions first");
  CO_ASSIGN_OR_RETURN(const bool emptied, co_await holds_only_versions(path));
  if (!emptied) co_return removed;
  co_return co_await remove_directory_key(client_, path);
}

}  // namespace vnetfs::gateway

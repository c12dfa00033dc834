#include "node/client/mount/mount_client.h"

#include "node/client/mount/buffered_entry.h"
#include "node/client/mount/open_file.h"
#include "node/client/mount/snapshot_inodes.h"
#include "node/model/protocol/client_lease_messages.h"
#include "node/model/protocol/lookup_messages.h"
#include "node/model/schema/path.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

namespace {
bool is_pinned(const MountedInode& inode) { return inode.file && inode.file->pinned && !inode.file->handle.empty(); }

std::unique_ptr<FileStatus> status_of_removed(const MountedInode& directory, FileTime now) {
  return std::make_unique<FileStatus>(FileStatus{inode_number(directory.id), directory.type, directory.mode, 0,
                                                 directory.uid, directory.gid, 0, 0, now, now, now});
}

std::optional<Id> own_lease(const MountedInode* inode) {
  if (inode != nullptr && inode->lease) return inode->lease->hold;
  if (inode == nullptr || !inode->file || !inode->file->lease.in_inode) return std::nullopt;
  return inode->file->lease.in_inode->hold;
}
}  // namespace

Task<Result<LookedUp>> MountClient::ask(std::string path, bool content, std::optional<Id> lease,
                                        std::optional<KnownContent> known) {
  net::LookUpFileRequest request{.path = path, .content = content, .lease = lease, .known = known};
  CO_ASSIGN_OR_RETURN(net::LookUpFileResponse response, co_await files_.look_up(std::move(request), timeout()));
  LookedUp found{std::move(response.inode), std::move(response.content), std::move(response.handle)};
  if (found.inode.manifest) CO_RETURN_IF_ERROR(chunker::validate(*found.inode.manifest));
  if (response.since_known && known) {
    CO_ASSIGN_OR_RETURN(found.edits,
                        Patches::decode(std::exchange(found.content, std::nullopt).value_or(ByteVector())));
  }
  found.in_snapshot = found.handle.empty() && path.contains(kSnapshotsName);
  if (found.in_snapshot) found.handle = std::move(path);
  if (found.handle.empty()) co_return Error(Code::unsupported, "the cluster issues no file handles");
  co_return found;
}

MountClient::Request<LookedUp> MountClient::asking(const MountedInode* expected, bool content,
                                                   std::optional<KnownContent> known) {
  return [this, content, known, lease = own_lease(expected)](std::string path) {
    return ask(std::move(path), content, lease, known);
  };
}

Task<Status> MountClient::find_root() {
  MountedInode& root = table_.root();
  CO_ASSIGN_OR_RETURN(LookedUp found, co_await ask(root_, false, own_lease(&root)));
  if (found.inode.type != FileType::directory) co_return Code::not_directory;
  const bool replaceable = root.id == Id() || (root_removed_ && !root.lease);
  if (found.inode.id != root.id && !replaceable)
    co_return Error(Code::stale, root_ + " is another directory now: mount it again");
  root.id = found.inode.id;
  root_removed_ = false;
  if (found.in_snapshot) {
    const std::optional<SnapshotPath> parts = snapshot_path_in(root_, 0);
    root.snapshot = root.id;
    root.lists_snapshots = parts && parts->name.empty();
  }
  root.mode = found.inode.attributes.mode;
  root.gid = found.inode.attributes.gid;
  root.handle = std::move(found.handle);
  root.handle_until = env_.now() + kHandleUsed;
  co_return Status();
}

Task<Result<LookedUp>> MountClient::look_up(MountedInode& directory, std::string name, bool content,
                                            std::optional<KnownContent> known) {
  const MountedInode* expected = table_.find(directory, name);
  // A store that is in progress may go on with the handle of the response.
  const NameUse use =
      expected != nullptr && expected->file && expected->file->unsaved() ? NameUse::change : NameUse::read;
  auto found = co_await in(directory, name, asking(expected, content, known), use);
  if (found.ok()) found->inode.id = mounted_id(directory, name, found->inode.id);
  co_return found;
}

Task<Result<LookedUp>> MountClient::find(MountedInode& inode, bool content, std::optional<KnownContent> known) {
  if (inode.buffered) CO_RETURN_IF_ERROR(co_await store_buffered(inode));
  if (&inode == &table_.root()) {
    auto found = co_await at(inode, asking(&inode, content));
    if (!found.is(Code::not_found) || inode.snapshot || inode.handle.empty()) co_return found;
    // A directory that is restored from the trash has a new id.
    root_removed_ = true;
    inode.handle.clear();
    co_return co_await at(inode, asking(&inode, content));
  }
  const std::string pinned = is_pinned(inode) ? inode.file->handle : std::string();
  if (!pinned.empty()) {
    auto found = co_await ask(pinned, content, own_lease(&inode), known);
    if (!found.is(Code::expired)) co_return found;
  }
  while (inode.names != nullptr) {
    MountedInode& directory = *inode.names->directory;
    std::string name = inode.names->name;
    InodePin pin(table_, directory);
    auto found = co_await look_up(directory, name, content, known);
    if (found.ok() && found->inode.id == inode.id) {
      if (table_.find(directory, name) == &inode) table_.add(directory, name, inode);
      // The directory of the refused handle was moved out of reach, but this name is not.
      if (is_pinned(inode) && inode.file->handle == pinned) inode.file->handle = found->handle;
      co_return found;
    }
    if (!found.ok() && !found.is(Code::not_found) && !found.is(Code::stale)) co_return found;
    // Another client has moved or removed the file.
    if (table_.find(directory, name) == &inode) table_.remove(directory, name);
  }
  // It may be the working directory of a program.
  if (inode.directory() && !inode.snapshot && !inode.handle.empty() && env_.now() < inode.handle_until) {
    auto found = co_await ask(inode.handle, content, own_lease(&inode));
    if (found.is(Code::not_found) && shows_removed_directories)
      inode.removed = status_of_removed(inode, env_.clock().wall_now().time_since_epoch().count());
    if (!found.is(Code::not_found) && !found.is(Code::expired)) co_return found;
  }
  co_return Error(Code::stale, "the file was moved or removed");
}

Task<Result<DetailedListing>> MountClient::list(MountedInode& directory, std::string after, std::uint32_t max) {
  Request<DetailedListing> send = [&](std::string path) {
    return files_.call<net::ListFiles>({std::move(path), after, max, own_lease(&directory), false}, true, timeout());
  };
  co_return co_await at(directory, std::move(send));
}

Task<Status> MountClient::refresh_handle(MountedInode& directory) {
  if (&directory == &table_.root()) co_return co_await find_root();
  CO_ASSIGN_OR_RETURN(LookedUp found, co_await find(directory, false));
  if (!directory.directory() || found.inode.type != FileType::directory) co_return Code::not_directory;
  directory.handle = std::move(found.handle);
  directory.handle_until = env_.now() + kHandleUsed;
  co_return Status();
}

void MountClient::note_handle(MountedInode& directory, std::string handle, Instant asked) {
  if (directory.lease) return;
  directory.handle = std::move(handle);
  directory.handle_until = asked + kHandleUsed;
}

Task<Result<std::string>> MountClient::path_of(MountedInode& inode) {
  if (inode.buffered) CO_RETURN_IF_ERROR(co_await store_buffered(inode));
  if (inode.directory()) {
    if (inode.handle.empty() || env_.now() >= inode.handle_until) CO_RETURN_IF_ERROR(co_await refresh_handle(inode));
    co_return inode.handle;
  }
  if (is_pinned(inode)) co_return inode.file->handle;
  co_return co_await name_of(inode);
}

Task<Result<std::string>> MountClient::name_of(MountedInode& inode) {
  if (inode.buffered) CO_RETURN_IF_ERROR(co_await store_buffered(inode));
  if (inode.names == nullptr) co_return Error(Code::stale, "the file was moved or removed");
  co_return co_await path_in(*inode.names->directory, inode.names->name);
}

Task<Result<std::string>> MountClient::path_in(MountedInode& directory, std::string name, NameUse use) {
  CO_ASSIGN_OR_RETURN(std::string path, co_await path_of(directory));
  if (directory.lease) CO_RETURN_IF_ERROR(co_await release_name(directory, name, use));
  co_return std::move(path) + '/' + name;
}

Task<Result<ChangeResult>> MountClient::change_in(MountedInode& directory, FileChange change) {
  std::string name = change.path;
  CO_RETURN_IF_ERROR(check_name(name));
  Request<ChangeResult> send = [&](std::string path) {
    change.path = std::move(path);
    return files_.apply(change);
  };
  co_return co_await in(directory, std::move(name), std::move(send));
}

Task<Result<ChangeResult>> MountClient::create(MountedInode& directory, std::string name, Attributes attributes,
                                               Change how) {
  FileChange change(std::move(name), op::Store{{}, std::move(attributes), {}}, std::move(how));
  change.options.only_if.absent = true;
  return change_in(directory, std::move(change));
}

Task<Result<Inode>> MountClient::replace_small(std::string path, ByteVector content, AttributeChange attributes,
                                               Change change) {
  op::Store store{std::move(content), {}, std::move(attributes)};
  return files_.apply_for_inode(std::move(path), std::move(store), std::move(change));
}

Task<Result<AddedEntries>> MountClient::change_entries(MountedInode& directory, const op::ChangeEntries& entries,
                                                       Change change) {
  Request<ChangeResult> send = [&](std::string path) {
    return files_.apply(FileChange(std::move(path), entries, change));
  };
  CO_ASSIGN_OR_RETURN(ChangeResult result, co_await at(directory, std::move(send)));
  co_return std::move(result.added);
}

Task<Result<MountClient::SmallFiles>> MountClient::read_small_files(MountedInode& directory,
                                                                    std::vector<std::string> names) {
  net::ReadSmallFilesRequest request{.names = std::move(names)};
  Request<net::ReadSmallFilesResponse> send = [&](std::string path) {
    request.directory = std::move(path);
    return files_.call<net::ReadSmallFiles>(request, true, timeout());
  };
  CO_ASSIGN_OR_RETURN(auto response, co_await at(directory, std::move(send)));
  SmallFiles files;
  for (net::ReadSmallFile& file : response.files) {
    LookedUp found{.inode = std::move(file.inode)};
    if (!found.inode.small() || found.inode.size != file.content.size()) continue;
    found.content = std::move(file.content);
    files.emplace_back(std::move(file.name), std::move(found));
  }
  co_return files;
}

}  // namespace vnetfs::node

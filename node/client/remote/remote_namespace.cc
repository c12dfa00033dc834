#include "node/client/remote/remote_namespace.h"

#include "net/messages/names.h"
#include "node/model/protocol/refer_time.h"
#include "node/model/protocol/wire.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

namespace {

constexpr std::uint64_t kRemoveStep = 4000;

Result<Inode> inode_of(Result<net::FileResponse> response) {
  if (!response.ok()) return std::move(response).error();
  return decode_record<Inode>(response->inode);
}

std::string path_of_snapshot(std::string directory, const std::string& name) {
  if (!directory.ends_with('/')) directory += '/';
  return directory.append(kSnapshotsName).append("/").append(name);
}

// Would a snapshot be created or deleted with the directory at this path?
bool is_snapshot(const std::string& path) {
  const std::optional<SnapshotPath> parts = snapshot_path_in(path, 0);
  return parts && !parts->name.empty() && parts->rest == "/";
}

}  // namespace

Change RemoteNamespace::change(Duration timeout) {
  Change change;
  change.timeout = timeout;
  env_.random().fill(change.operation.emplace());
  return change;
}

Task<Result<Inode>> RemoteNamespace::stat(std::string path, bool follow, Duration timeout) {
  net::OpenFileRequest request;
  request.path = std::move(path);
  request.follow = follow;
  CO_ASSIGN_OR_RETURN(net::OpenFileResponse response,
                      co_await files_.call<net::OpenFile>(std::move(request), true, timeout));
  co_return decode_record<Inode>(response.inode);
}

Task<Result<RemoteNamespace::Listing>> RemoteNamespace::list(std::string path, std::string after, std::uint32_t max,
                                                             Duration timeout) {
  net::ListFilesRequest request;
  request.path = std::move(path);
  request.after = std::move(after);
  request.max = max;
  request.details = true;
  CO_ASSIGN_OR_RETURN(net::ListFilesResponse response,
                      co_await files_.call<net::ListFiles>(std::move(request), true, timeout));
  Listing listing;
  listing.more = response.more;
  for (net::ListedFile& file : response.entries) {
    Named named;
    named.name = std::move(file.name);
    CO_ASSIGN_OR_RETURN(named.inode, decode_record<Inode>(file.inode));
    listing.entries.push_back(std::move(named));
  }
  co_return listing;
}

Task<Result<Inode>> RemoteNamespace::make_directory(std::string path, bool above, Attributes attributes,
                                                    Duration timeout) {
  if (is_snapshot(path)) co_return snapshots_are_read_only();
  co_return co_await send_make_directory(std::move(path), above, std::move(attributes), timeout);
}

Task<Result<Inode>> RemoteNamespace::create_snapshot(std::string directory, std::string name, Duration timeout) {
  if (name.empty()) co_return Error(Code::invalid_argument, "the name of a snapshot must not be empty");
  std::string path = path_of_snapshot(std::move(directory), name);
  co_return co_await send_make_directory(std::move(path), false, Attributes(), timeout);
}

Task<Result<Inode>> RemoteNamespace::send_make_directory(std::string path, bool above, Attributes attributes,
                                                         Duration timeout) {
  net::MakeDirectoryRequest request;
  request.path = std::move(path);
  request.create_parents = above;
  request.attributes = encode(attributes);
  request.conditions = terms_of(change(timeout));
  co_return inode_of(co_await files_.call<net::MakeDirectory>(std::move(request), true, timeout));
}

Task<Result<Inode>> RemoteNamespace::make_symlink(std::string target, std::string path, Attributes attributes,
                                                  Duration timeout) {
  net::MakeSymlinkRequest request;
  request.target = std::move(target);
  request.path = std::move(path);
  request.attributes = encode(attributes);
  request.conditions = terms_of(change(timeout));
  co_return inode_of(co_await files_.call<net::MakeSymlink>(std::move(request), true, timeout));
}

Task<Result<Inode>> RemoteNamespace::link(std::string path, std::string to, Duration timeout) {
  net::LinkFileRequest request;
  request.path = std::move(path);
  request.to = std::move(to);
  request.conditions = terms_of(change(timeout));
  co_return inode_of(co_await files_.call<net::LinkFile>(std::move(request), true, timeout));
}

Task<Result<Inode>> RemoteNamespace::copy(std::string path, std::string to, Duration timeout) {
  CO_ASSIGN_OR_RETURN(Inode from, co_await stat(path, true, timeout));
  if (from.manifest) timeout += time_to_refer(*from.manifest);
  net::CopyFileRequest request;
  request.path = std::move(path);
  request.to = std::move(to);
  request.conditions = terms_of(change(timeout));
  co_return inode_of(co_await files_.call<net::CopyFile>(std::move(request), true, timeout));
}

Task<Status> RemoteNamespace::rename(std::string path, std::string to, bool no_replace, Duration timeout) {
  net::RenameFileRequest request;
  request.path = std::move(path);
  request.to = std::move(to);
  request.no_replace = no_replace;
  request.conditions = terms_of(change(timeout));
  auto response = co_await files_.call<net::RenameFile>(std::move(request), true, timeout);
  if (!response.ok()) co_return std::move(response).error();
  co_return Status();
}

Task<Status> RemoteNamespace::exchange(std::string path, std::string to, Duration timeout) {
  net::ExchangeNamesRequest request;
  request.path = std::move(path);
  request.to = std::move(to);
  request.conditions = terms_of(change(timeout));
  auto response = co_await files_.call<net::ExchangeNames>(std::move(request), true, timeout);
  if (!response.ok()) co_return std::move(response).error();
  co_return Status();
}

Task<Result<Inode>> RemoteNamespace::set(std::string path, bool follow, AttributeChange attributes, Duration timeout) {
  net::SetAttributesRequest request;
  request.path = std::move(path);
  request.follow = follow;
  request.change = encode(attributes);
  request.conditions = terms_of(change(timeout));
  co_return inode_of(co_await files_.call<net::SetAttributes>(std::move(request), true, timeout));
}

Task<Status> RemoteNamespace::remove(std::string path, net::RemoveWhat what, Duration timeout) {
  if (what == net::RemoveWhat::directory && is_snapshot(path)) co_return snapshots_are_read_only();
  co_return co_await send_remove(std::move(path), what, timeout);
}

Task<Status> RemoteNamespace::delete_snapshot(std::string directory, std::string name, Duration timeout) {
  std::string path = path_of_snapshot(std::move(directory), name);
  co_return co_await send_remove(std::move(path), net::RemoveWhat::directory, timeout);
}

Task<Status> RemoteNamespace::send_remove(std::string path, net::RemoveWhat what, Duration timeout) {
  net::RemoveFileRequest request;
  request.path = std::move(path);
  request.what = what;
  request.conditions = terms_of(change(timeout));
  auto response = co_await files_.call<net::RemoveFile>(std::move(request), true, timeout);
  if (!response.ok()) co_return std::move(response).error();
  co_return Status();
}

Task<Result<std::uint64_t>> RemoteNamespace::remove_tree(std::string path, Duration timeout) {
  std::uint64_t entries = 0;
  const net::ChangeConditions terms = terms_of(change(timeout));
  while (true) {
    net::RemoveFileRequest request;
    request.path = path;
    request.what = net::RemoveWhat::tree;
    request.max = kRemoveStep;
    request.conditions = terms;
    auto response = co_await files_.call<net::RemoveFile>(std::move(request), true, timeout);
    // A concurrent removal has finished first.
    if (response.is(Code::not_found) && entries > 0) co_return entries;
    if (!response.ok()) co_return std::move(response).error();
    entries += response->entries;
    if (response->done) co_return entries;
  }
}

}  // namespace vnetfs::node

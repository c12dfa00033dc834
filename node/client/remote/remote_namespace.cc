#include "node/client/remote/remote_namespace.h"

#include "node/model/protocol/lookup_messages.h"
#include "node/model/protocol/refer_time.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

namespace {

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
  change.operation = operation_;
  change.is_retry = operation_.has_value();
  if (!operation_) env_.random().fill(change.operation.emplace());
  return change;
}

Task<Result<Inode>> RemoteNamespace::stat(std::string path, bool follow, Duration timeout) {
  net::LookUpFileRequest request{.path = std::move(path), .follow = follow, .handle = false};
  CO_ASSIGN_OR_RETURN(auto response, co_await files_.call<net::LookUpFile>(std::move(request), true, timeout));
  co_return std::move(response.inode);
}

Task<Result<DetailedListing>> RemoteNamespace::list(std::string path, std::string after, std::uint32_t max,
                                                    Duration timeout, bool passes_silent) {
  return files_.call<net::ListFiles>(
      {.path = std::move(path), .after = std::move(after), .max = max, .passes_silent = passes_silent}, true, timeout);
}

Task<Result<Inode>> RemoteNamespace::make_directory(std::string path, bool above, Attributes attributes,
                                                    Duration timeout) {
  if (is_snapshot(path)) co_return snapshots_are_read_only();
  FileOperation operation = op::MakeDirectory{std::move(attributes), above};
  co_return co_await files_.apply_for_inode(std::move(path), std::move(operation), change(timeout));
}

Task<Result<Inode>> RemoteNamespace::create_snapshot(std::string directory, std::string name, Duration timeout) {
  if (name.empty()) co_return Error(Code::invalid_argument, "the name of a snapshot must not be empty");
  std::string path = path_of_snapshot(std::move(directory), name);
  FileOperation operation = op::MakeDirectory();
  co_return co_await files_.apply_for_inode(std::move(path), std::move(operation), change(timeout));
}

Task<Result<Inode>> RemoteNamespace::make_symlink(std::string target, std::string path, Attributes attributes,
                                                  Duration timeout) {
  return files_.apply_for_inode(std::move(path), op::MakeSymlink{std::move(target), std::move(attributes)},
                                change(timeout));
}

Task<Result<Inode>> RemoteNamespace::make_special(std::string path, FileType type, std::optional<std::uint64_t> device,
                                                  Attributes attributes, Duration timeout) {
  if (type != FileType::character_device && type != FileType::block_device) device.reset();
  return files_.apply_for_inode(std::move(path), op::MakeSpecial{type, device, std::move(attributes)}, change(timeout));
}

Task<Result<Inode>> RemoteNamespace::link(std::string path, std::string to, Duration timeout) {
  return files_.apply_for_inode(std::move(path), op::Link{std::move(to)}, change(timeout));
}

Task<Result<Inode>> RemoteNamespace::copy(std::string path, std::string to, Duration timeout) {
  return copy(std::move(path), op::Copy{std::move(to)}, change(timeout));
}

Task<Result<Inode>> RemoteNamespace::copy(std::string path, op::Copy how, Change options) {
  CO_ASSIGN_OR_RETURN(Inode from, co_await stat(path, true, options.timeout));
  if (from.manifest) options.timeout += time_to_refer(*from.manifest);
  FileOperation operation = std::move(how);
  co_return co_await files_.apply_for_inode(std::move(path), std::move(operation), std::move(options));
}

Task<Result<Inode>> RemoteNamespace::link_or_copy(std::string path, std::string to, Duration timeout) {
  auto linked = co_await link(path, to, timeout);
  if (!linked.is(Code::permission_denied)) co_return linked;
  const auto file = co_await stat(path, false, timeout);
  if (!file.ok() || file->type != FileType::regular) co_return linked;
  op::Copy how{.to = std::move(to), .archive = true};
  Change options = change(timeout);
  options.only_if.absent = true;
  auto copied = co_await copy(std::move(path), std::move(how), std::move(options));
  if (copied.is(Code::permission_denied)) co_return linked;
  co_return copied;
}

Task<Status> RemoteNamespace::rename(std::string path, std::string to, bool no_replace, Duration timeout) {
  const RenameMode mode = no_replace ? RenameMode::no_replace : RenameMode::replace;
  return files_.apply_for_status(std::move(path), op::Rename{std::move(to), mode}, change(timeout));
}

Task<Status> RemoteNamespace::rename_temporary(std::string temporary, std::string to, Duration timeout) {
  Status renamed = co_await rename(temporary, std::move(to), false, timeout);
  if (!renamed.ok()) (void)co_await remove(temporary, RemoveWhat::file, timeout);
  co_return renamed;
}

Task<Status> RemoteNamespace::exchange(std::string path, std::string to, Duration timeout) {
  return files_.apply_for_status(std::move(path), op::Rename{std::move(to), RenameMode::exchange}, change(timeout));
}

Task<Result<Inode>> RemoteNamespace::set(std::string path, bool follow, AttributeChange attributes, Duration timeout) {
  return files_.apply_for_inode(std::move(path), op::SetAttributes{std::move(attributes), follow}, change(timeout));
}

Task<Result<Inode>> RemoteNamespace::change_settings(std::string directory, SettingsChange settings, Duration timeout,
                                                     std::uint64_t mirror_token) {
  constexpr Duration kAppliedWithin = seconds(3);
  AttributeChange attributes;
  attributes.settings = std::move(settings);
  Change options = change(timeout + kAppliedWithin);
  options.mirror_token = mirror_token;
  return files_.apply_for_inode(std::move(directory), op::SetAttributes{std::move(attributes), true},
                                std::move(options));
}

Task<Status> RemoteNamespace::remove(std::string path, RemoveWhat what, Duration timeout) {
  if (what == RemoveWhat::directory && is_snapshot(path)) co_return snapshots_are_read_only();
  FileOperation operation = op::Remove{what};
  co_return co_await files_.apply_for_status(std::move(path), std::move(operation), change(timeout));
}

Task<Status> RemoteNamespace::delete_snapshot(std::string directory, std::string name, Duration timeout) {
  std::string path = path_of_snapshot(std::move(directory), name);
  return files_.apply_for_status(std::move(path), op::Remove{RemoveWhat::directory}, change(timeout));
}

Task<Result<std::uint64_t>> RemoteNamespace::remove_tree(std::string path, Duration timeout, Interface interface) {
  std::uint64_t entries = 0;
  FileChange step(std::move(path), op::RemoveTree(), change(timeout));
  step.options.interface = interface;
  while (true) {
    auto response = co_await files_.apply(step);
    // A concurrent removal has finished first.
    if (response.is(Code::not_found) && entries > 0) co_return entries;
    if (!response.ok()) co_return std::move(response).error();
    entries += response->removed;
    if (!response->more) co_return entries;
  }
}

}  // namespace vnetfs::node

// Directories, names, attributes, snapshots, the trash and the change feed.
#include "node/api/operations.h"
#include "node/client/remote/change_feed.h"
#include "tools/grpc/methods.h"

namespace vnetfs::rpc {

namespace {

namespace op = node::op;

constexpr std::uint32_t kPageEntriesMax = 1000;
constexpr std::uint32_t kChangesWaitMaxMs = 60'000;
// A call that sorts items of the trash counts like a large upload.
constexpr std::size_t kTrashMemory = 64 * kMiB;

static_assert(static_cast<int>(node::ChangeKind::rescan) == pb::Change::RESCAN);
static_assert(static_cast<int>(node::RenameMode::exchange) == pb::RENAME_MODE_EXCHANGE);

Task<Status> stat_file(Context& context, const pb::StatRequest& request, pb::FileInfo& response) {
  node::ClientParts& client = context.client;
  return describe(client.names.stat(from_utf8(request.path()), !request.no_follow(), client.timeout), response);
}

Task<Status> list(Context& context, const pb::ListRequest& request, pb::ListResponse& response) {
  const std::uint32_t limit = request.limit() == 0 ? kPageEntriesMax : std::min(request.limit(), kPageEntriesMax);
  const std::string path = from_utf8(request.path()), after = from_utf8(request.after());
  CO_ASSIGN_OR_RETURN(const auto page, co_await context.client.names.list(path, after, limit, context.timeout));
  std::size_t bytes = 0;
  for (const node::ListedInode& listed : page.entries) {
    pb::DirectoryEntry& entry = *response.add_entries();
    entry.set_name(to_utf8(listed.name));
    describe(listed.inode, *entry.mutable_info());
    bytes += entry.ByteSizeLong();
    if (bytes > kMessageDataMax) break;
  }
  response.set_more(page.more || std::cmp_less(response.entries_size(), page.entries.size()));
  co_return Status();
}

Task<Status> set_attributes(Context& context, const pb::SetAttributesRequest& request, pb::FileInfo& response) {
  node::AttributeChange change;
  if (request.has_mode()) change.mode = request.mode();
  if (request.has_uid()) change.uid = request.uid();
  if (request.has_gid()) change.gid = request.gid();
  if (request.has_modified()) {
    CO_ASSIGN_OR_RETURN(change.modified, time_of(request.modified()));
  }
  for (const auto& xattr : request.set_xattrs())
    change.xattrs.push_back({from_utf8(xattr.first), to_vector(as_bytes(xattr.second))});
  for (const std::string& name : request.remove_xattrs()) change.xattrs_gone.push_back(from_utf8(name));
  auto setting = context.client.files.apply_for_inode(from_utf8(request.path()), op::SetAttributes{std::move(change)},
                                                      context.change_if(request));
  co_return co_await describe(std::move(setting), response);
}

Task<Status> make_directory(Context& context, const pb::MakeDirectoryRequest& request, pb::FileInfo& response) {
  CO_ASSIGN_OR_RETURN(const auto made, attributes_of(context.client.env, request.attributes(), 0755));
  auto making = context.names.make_directory(from_utf8(request.path()), request.parents(), made, context.timeout);
  co_return co_await describe(std::move(making), response);
}

Task<Status> make_symlink(Context& context, const pb::MakeSymlinkRequest& request, pb::FileInfo& response) {
  const std::string path = from_utf8(request.path()), target = from_utf8(request.target());
  const node::Attributes made = vortex::new_attributes(context.client.env, 0777);
  return describe(context.names.make_symlink(target, path, made, context.timeout), response);
}

Task<Status> make_special(Context& context, const pb::MakeSpecialRequest& request, pb::FileInfo& response) {
  if (!pb::FileType_IsValid(request.type())) co_return Error(Code::invalid_argument, "`type` is unknown");
  CO_ASSIGN_OR_RETURN(const auto made, attributes_of(context.client.env, request.attributes(), 0644));
  const auto type = static_cast<node::FileType>(request.type());
  auto making = context.names.make_special(from_utf8(request.path()), type, request.device(), made, context.timeout);
  co_return co_await describe(std::move(making), response);
}

Task<Status> link_file(Context& context, const pb::LinkRequest& request, pb::FileInfo& response) {
  return describe(context.names.link(from_utf8(request.path()), from_utf8(request.to()), context.timeout), response);
}

Task<Status> copy_file(Context& context, const pb::CopyRequest& request, pb::FileInfo& response) {
  return describe(context.names.copy(from_utf8(request.path()), from_utf8(request.to()), context.timeout), response);
}

Task<Status> rename_file(Context& context, const pb::RenameRequest& request, pb::Empty&) {
  if (!pb::RenameMode_IsValid(request.mode())) co_return Error(Code::invalid_argument, "`mode` is unknown");
  const node::FileOperation how = op::Rename{from_utf8(request.to()), static_cast<node::RenameMode>(request.mode())};
  co_return co_await context.client.files.apply_for_status(from_utf8(request.path()), how, context.change_if(request));
}

Task<Status> remove_file(Context& context, const pb::RemoveRequest& request, pb::Empty&) {
  return context.client.files.apply_for_status(from_utf8(request.path()), op::Remove(), context.change_if(request));
}

Task<Status> remove_directory(Context& context, const pb::PathRequest& request, pb::Empty&) {
  return context.names.remove(from_utf8(request.path()), node::RemoveWhat::directory, context.timeout);
}

Task<Status> set_count(Task<Result<std::uint64_t>> operation, pb::Count& into) {
  CO_ASSIGN_OR_RETURN(const std::uint64_t count, co_await std::move(operation));
  into.set_count(count);
  co_return Status();
}

Task<Status> remove_tree(Context& context, const pb::PathRequest& request, pb::Count& response) {
  return set_count(context.names.remove_tree(from_utf8(request.path()), context.timeout), response);
}

Task<Status> create_snapshot(Context& context, const pb::SnapshotRequest& request, pb::Snapshot& response) {
  const std::string path = from_utf8(request.path()), name = from_utf8(request.name());
  CO_RETURN_IF_ERROR(vortex::check_snapshot(path, name));
  CO_ASSIGN_OR_RETURN(const node::Inode inode, co_await context.names.create_snapshot(path, name, context.timeout));
  const vortex::Snapshot made = vortex::snapshot_of(path, name, inode);
  response.set_path(to_utf8(made.path));
  response.set_unconfirmed(made.unconfirmed);
  co_return Status();
}

Task<Status> delete_snapshot(Context& context, const pb::SnapshotRequest& request, pb::Empty&) {
  const std::string path = from_utf8(request.path()), name = from_utf8(request.name());
  CO_RETURN_IF_ERROR(vortex::check_snapshot(path, name));
  co_return co_await context.names.delete_snapshot(path, name, context.timeout);
}

Task<Status> list_trash(Context& context) {
  pb::PathRequest request;
  CO_RETURN_IF_ERROR(co_await context.call.receive(request));
  CO_ASSIGN_OR_RETURN(const auto permit, co_await context.memory.acquire(context.client, kTrashMemory));
  CO_ASSIGN_OR_RETURN(const auto items, co_await vortex::list_trash(context.client, from_utf8(request.path())));
  for (const vortex::TrashItem& item : items) {
    pb::TrashItem response;
    response.set_path(to_utf8(item.path));
    response.set_type(static_cast<pb::FileType>(item.type));
    response.set_size(item.size);
    set_time(*response.mutable_removed(), item.removed.time_since_epoch().count());
    set_time(*response.mutable_expires(), item.expires.time_since_epoch().count());
    response.set_id(item.id);
    CO_RETURN_IF_ERROR(co_await context.call.send(response));
  }
  co_return Status();
}

Task<Status> restore_trash(Context& context, const pb::RestoreRequest& request, pb::RestoreResponse& response) {
  vortex::RestoreOptions options{.to = from_utf8(request.to())};
  if (request.has_id()) options.id = request.id();
  CO_ASSIGN_OR_RETURN(const auto permit, co_await context.memory.acquire(context.client, kTrashMemory));
  CO_ASSIGN_OR_RETURN(auto tree, co_await vortex::restore_trash(context.client, from_utf8(request.path()), options));
  response.set_restored(tree.restored);
  response.set_skipped(tree.skipped);
  co_return Status();
}

Task<Status> empty_trash(Context& context, const pb::PathRequest& request, pb::Count& response) {
  return set_count(vortex::empty_trash(context.client, from_utf8(request.path())), response);
}

Task<Status> read_changes(Context& context, const pb::ChangesRequest& request, pb::ChangesResponse& response) {
  node::ChangeFeed feed(context.client.env, context.client.files, context.timeout);
  const Duration wait = milliseconds(std::min(request.wait_ms(), kChangesWaitMaxMs));
  CO_ASSIGN_OR_RETURN(const auto page, co_await feed.read(from_utf8(request.path()), request.cursor(), wait));
  for (const node::FeedChange& change : page.changes) {
    pb::Change& out = *response.add_changes();
    out.set_kind(static_cast<pb::Change::Kind>(change.kind));
    out.set_path(to_utf8(change.path));
    out.set_old_path(to_utf8(change.from));
    out.set_present_path(to_utf8(change.present_path));
    out.set_type(static_cast<pb::FileType>(change.file.type));
    out.set_size(change.file.size);
    out.set_version(change.file.version);
    set_time(*out.mutable_time(), change.time);
  }
  response.set_cursor(page.cursor);
  response.set_more(page.more);
  co_return Status();
}

}  // namespace

Methods name_methods() {
  return {{"Files/Stat", unary(stat_file)},
          {"Files/List", unary(list)},
          {"Files/SetAttributes", unary(set_attributes)},
          {"Files/MakeDirectory", unary(make_directory)},
          {"Files/MakeSymlink", unary(make_symlink)},
          {"Files/MakeSpecial", unary(make_special)},
          {"Files/Link", unary(link_file)},
          {"Files/Copy", unary(copy_file)},
          {"Files/Rename", unary(rename_file)},
          {"Files/Remove", unary(remove_file)},
          {"Files/RemoveDirectory", unary(remove_directory)},
          {"Files/RemoveTree", unary(remove_tree)},
          {"Files/CreateSnapshot", unary(create_snapshot)},
          {"Files/DeleteSnapshot", unary(delete_snapshot)},
          {"Files/Changes", unary(read_changes)},
          {"Files/ListTrash", list_trash},
          {"Files/RestoreTrash", unary(restore_trash)},
          {"Files/EmptyTrash", unary(empty_trash)}};
}

}  // namespace vnetfs::rpc

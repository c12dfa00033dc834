#include <nlohmann/json.hpp>

#include "node/gateway/objects/bucket_directories.h"
#include "node/gateway/webhdfs/operations.h"
#include "node/http/dates.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::gateway::webhdfs {

namespace {

std::string child_of(const std::string& directory, std::string_view name) {
  return (directory + (directory == "/" ? "" : "/")).append(name);
}

Task<Status> rename_exactly(Call& call, std::string to, node::RenameMode mode) {
  if (to.starts_with(child_of(call.path, ""))) co_return Error(Code::failed, "cannot move a directory into itself");
  CO_RETURN_IF_ERROR(call.require(node::Permission::create, to));
  co_return co_await call.tree.rename(call.path, std::move(to), mode, node::Precondition());
}

// FileSystem.rename(): moves into a directory that exists, and replaces nothing.
Task<Status> rename_or_move_into(Call& call, std::string to) {
  const auto present = co_await call.tree.stat(to, true);
  if (!present.ok() && !is_absent(present.error()) && !present.is(Code::permission_denied)) co_return present.error();
  if (to != call.path && present.ok() && present->type == node::FileType::directory)
    to = child_of(to, call.path.substr(call.path.rfind('/') + 1));
  if (to != call.path) co_return co_await rename_exactly(call, std::move(to), node::RenameMode::no_replace);
  CO_RETURN_IF_ERROR(co_await call.tree.stat(to, false));
  co_return Status();
}

}  // namespace

Answer make_directories(Call& call) {
  CO_RETURN_IF_ERROR(co_await call.tree.make_directory(call.path, true, call.parameters.permission.value_or(0755)));
  co_return json_reply("boolean", true);
}

Answer rename(Call& call) {
  CO_ASSIGN_OR_RETURN(const std::string to, normalized(call.parameters.text("destination")));
  if (call.parameters.all("renameoptions").empty()) {
    const Status renamed = co_await rename_or_move_into(call, to);
    if (!renamed.ok() && !is_absent(renamed.error()) && !renamed.is(Code::exists) && !renamed.is(Code::failed))
      co_return renamed.error();
    co_return json_reply("boolean", renamed.ok());
  }
  if (to == call.path) co_return Error(Code::exists, "the source and the destination are the same");
  const node::RenameMode mode =
      call.parameters.lists("renameoptions", "overwrite") ? node::RenameMode::replace : node::RenameMode::no_replace;
  const Status renamed = co_await rename_exactly(call, to, mode);
  if (renamed.is(Code::is_directory)) co_return Error(Code::failed, "a file cannot replace the directory " + to);
  if (!renamed.ok()) co_return Error(renamed.error()).with_context("cannot rename to " + to);
  co_return Reply();
}

Answer remove(Call& call) {
  if (call.path == "/") co_return json_reply("boolean", false);
  Status removed = co_await call.tree.remove(call.path, node::Precondition());
  if (removed.is(Code::is_directory))
    removed = co_await call.tree.remove_directory(call.path, call.parameters.recursive);
  if (!removed.ok() && !removed.is(Code::not_found) && !removed.is(Code::not_directory)) co_return removed.error();
  co_return json_reply("boolean", removed.ok());
}

Answer create_symlink(Call& call) {
  if (call.parameters.createparent.value_or(false))
    CO_RETURN_IF_ERROR(co_await call.tree.make_directory(parent_of(call.path), true, 0755));
  const node::Attributes attributes{.mode = 0777};
  CO_RETURN_IF_ERROR(co_await call.client.names.make_symlink(call.parameters.text("destination"), call.path, attributes,
                                                             call.client.timeout));
  co_return Reply();
}

Answer create_snapshot(Call& call) {
  std::string name = call.parameters.text("snapshotname");
  if (name.empty()) name = basic_date(call.client.env.clock().wall_now().time_since_epoch().count());
  CO_RETURN_IF_ERROR(co_await call.client.names.create_snapshot(call.path, name, call.client.timeout));
  co_return json_reply("Path", child_of(child_of(call.path, node::kSnapshotsName), name));
}

Answer delete_snapshot(Call& call) {
  CO_RETURN_IF_ERROR(
      co_await call.client.names.delete_snapshot(call.path, call.parameters.text("snapshotname"), call.client.timeout));
  co_return Reply();
}

}  // namespace vnetfs::gateway::webhdfs

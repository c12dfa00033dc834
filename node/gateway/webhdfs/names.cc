#include <nlohmann/json.hpp>

#include "base/hash.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/objects/bucket_directories.h"
#include "node/gateway/webhdfs/operations.h"
#include "node/model/protocol/kill_points.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::gateway::webhdfs {

namespace {

std::string child_of(const std::string& directory, std::string_view name) {
  return (directory + (directory == "/" ? "" : "/")).append(name);
}

// Nothing also if the key may not know of it.
Task<Result<std::optional<node::Inode>>> find_inode(Call& call, std::string path, bool follow) {
  auto found = co_await call.tree.stat(std::move(path), follow);
  if (found.ok()) co_return std::optional(std::move(*found));
  if (is_absent(found.error()) || found.is(Code::permission_denied)) co_return std::nullopt;
  co_return found.error();
}

// Adds the file to the intent. Returns whether the request repeats an unanswered one.
Task<Result<bool>> announce(Call& call, Intent& intent) {
  CO_ASSIGN_OR_RETURN(const auto file, co_await find_inode(call, call.path, false));
  if (file) intent.file = file->id;
  const Id request = hmac_sha256(call.caller.key.secret.view(), as_bytes("retry " + call.http.request().target));
  co_return co_await call.retries.begin(request, intent);
}

// A directory that moves entry by entry gets another id, and may have been interrupted.
Task<Status> finish_rename(Call& call, std::string to, Intent intent, Status refusal) {
  CO_ASSIGN_OR_RETURN(const auto arrived, co_await find_inode(call, to, false));
  if (arrived && arrived->id == intent.file && !refusal.is(Code::exists)) co_return Status();
  if (!arrived || arrived->type != node::FileType::directory || !intent.target_free) co_return refusal;
  CO_ASSIGN_OR_RETURN(const Versioning versioning, co_await call.tree.versioning(to));
  if (versioning == Versioning::off) co_return refusal;
  if (refusal.is(Code::exists)) co_return co_await call.tree.move_entries(call.path, std::move(to));
  co_return Status();
}

// `may_move_into`: a directory that exists, as FileSystem.rename() does.
Task<Status> rename_once(Call& call, std::string destination, node::RenameMode mode, bool may_move_into) {
  const std::string inside = child_of(destination, call.path.substr(call.path.rfind('/') + 1));
  CO_ASSIGN_OR_RETURN(auto present, co_await find_inode(call, destination, true));
  Intent intent;
  intent.moves_into =
      may_move_into && destination != call.path && present && present->type == node::FileType::directory;
  if (intent.moves_into) {
    CO_ASSIGN_OR_RETURN(present, co_await find_inode(call, inside, false));
  }
  intent.target_free = !present;
  CO_ASSIGN_OR_RETURN(const bool repeated, co_await announce(call, intent));
  const std::string to = intent.moves_into ? inside : destination;
  if (to == call.path) co_return intent.file != Id() ? Status() : Status(Code::not_found);
  if (to.starts_with(child_of(call.path, ""))) co_return Error(Code::failed, "cannot move a directory into itself");
  CO_RETURN_IF_ERROR(call.require(node::Permission::create, to));
  Status renamed = co_await call.tree.rename(call.path, to, mode, node::Precondition());
  if (repeated && (renamed.is(Code::not_found) || renamed.is(Code::exists)))
    renamed = co_await finish_rename(call, to, intent, renamed);
  if (!renamed.ok()) co_return renamed;
  node::kill_point(call.client.env, node::kill_points::kGatewayRenamed);
  CO_ASSIGN_OR_RETURN(const bool held, co_await call.retries.is_held());
  co_return held ? Status() : Status(Code::not_found);
}

}  // namespace

Answer make_directories(Call& call) {
  CO_RETURN_IF_ERROR(co_await call.tree.make_directory(call.path, true, call.parameters.permission.value_or(0755)));
  co_return json_reply("boolean", true);
}

Answer rename(Call& call) {
  CO_ASSIGN_OR_RETURN(const std::string to, normalized(call.parameters.text("destination")));
  if (call.parameters.all("renameoptions").empty()) {
    const Status renamed = co_await rename_once(call, to, node::RenameMode::no_replace, true);
    if (!renamed.ok() && !is_absent(renamed.error()) && !renamed.is(Code::exists) && !renamed.is(Code::failed))
      co_return renamed.error();
    co_return json_reply("boolean", renamed.ok());
  }
  if (to == call.path) co_return Error(Code::exists, "the source and the destination are the same");
  const node::RenameMode mode =
      call.parameters.lists("renameoptions", "overwrite") ? node::RenameMode::replace : node::RenameMode::no_replace;
  const Status renamed = co_await rename_once(call, to, mode, false);
  if (renamed.is(Code::is_directory)) co_return Error(Code::failed, "a file cannot replace the directory " + to);
  if (!renamed.ok()) co_return Error(renamed.error()).with_context("cannot rename to " + to);
  co_return Reply();
}

Answer remove(Call& call) {
  if (call.path == "/") co_return json_reply("boolean", false);
  Intent intent;
  CO_ASSIGN_OR_RETURN(const bool repeated, co_await announce(call, intent));
  Status removed = co_await call.tree.remove(call.path, node::Precondition());
  if (removed.is(Code::is_directory))
    removed = co_await call.tree.remove_directory(call.path, call.parameters.recursive);
  if (!removed.ok() && !removed.is(Code::not_found) && !removed.is(Code::not_directory)) co_return removed.error();
  if (removed.ok()) node::kill_point(call.client.env, node::kill_points::kGatewayDeleted);
  co_return json_reply("boolean", removed.ok() || repeated);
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

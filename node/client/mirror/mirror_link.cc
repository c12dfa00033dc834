#include "node/client/mirror/mirror_link.h"

#include "node/model/schema/path_text.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

MirrorLink::MirrorLink(ClientParts& source_client, ClientParts& target_client, std::string target_path,
                       std::uint64_t bytes_per_second)
    : env(source_client.env),
      from(source_client),
      to(target_client),
      target(std::move(target_path)),
      rate(env, static_cast<double>(bytes_per_second), std::max(static_cast<double>(bytes_per_second), 1.0)),
      small_memory(env.loop(), kMemory),
      large_memory(env.loop(), kMemory) {}

Task<Status> MirrorLink::control(TargetAction action, Id mirror) {
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await controlling_.acquire(1));
  co_return co_await send_control(action, mirror);
}

Task<Status> MirrorLink::advance() {
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await controlling_.acquire(1));
  CO_RETURN_IF_ERROR(control_status_);
  const Result<std::uint64_t> raised = co_await raise_generation();
  if (!raised.ok()) co_return control_status_ = raised.error();
  generation = *raised;
  const Id any;
  co_return co_await send_control(TargetAction::advance, any);
}

Task<Status> MirrorLink::report_rollback() {
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await controlling_.acquire(1));
  generation = 0;
  const Id any;
  co_return co_await send_control(TargetAction::advance, any);
}

Task<Status> MirrorLink::send_control(TargetAction action, Id mirror) {
  CO_RETURN_IF_ERROR(control_status_);
  net::ControlTargetRequest request{
      .action = action, .path = target, .mirror = mirror, .token = token, .generation = generation};
  if (action == TargetAction::save) request.progress = progress;
  request.sent_at = env.clock().wall_now().time_since_epoch().count();
  const bool repeatable = action != TargetAction::save && action != TargetAction::advance;
  auto response = co_await to.files.call<net::ControlTarget>(std::move(request), repeatable, to.timeout);
  if (!response.ok()) co_return control_status_ = response.error();
  if (response->token == 0) co_return Status();
  token = response->token;
  progress = std::move(response->progress);
  co_return Status();
}

Task<Result<Inode>> MirrorLink::apply(std::string path, FileOperation operation, bool in_place) {
  if (!control_status_.ok()) co_return Error(Code::superseded, std::string(control_status_.error().message()));
  Change change = to.names.change(to.timeout);
  change.mirror_token = token;
  change.in_place = in_place;
  co_return co_await to.files.apply_for_inode(std::move(path), std::move(operation), std::move(change));
}

Task<Status> MirrorLink::remove(std::string path) {
  FileChange step(std::move(path), op::RemoveTree(), to.names.change(to.timeout));
  step.options.mirror_token = token;
  while (true) {
    CO_ASSIGN_OR_RETURN(const ChangeResult removed, co_await to.files.apply(step));
    if (!removed.more) co_return Status();
  }
}

Task<Result<std::optional<Inode>>> MirrorLink::find(ClientParts& at, std::string path) {
  auto found = co_await at.names.stat(std::move(path), false, at.timeout);
  if (found.is(Code::not_found)) co_return std::optional<Inode>();
  if (!found.ok()) co_return found.error();
  co_return std::optional<Inode>(std::move(*found));
}

Task<Status> MirrorLink::will_send(std::uint64_t bytes) {
  // The bytes are charged in parts, so that a small file does not wait for whole chunks.
  for (std::uint64_t left = bytes, part = 0; left > 0; left -= part) {
    part = std::min(left, 1 + small_bytes_max() / 8);
    CO_RETURN_IF_ERROR(co_await rate.take(static_cast<double>(part)));
  }
  progress.bytes_sent += bytes;
  bytes_sent += bytes;
  co_return Status();
}

std::uint64_t MirrorLink::small_bytes_max() const {
  constexpr double kUsual = 4 * kMiB, kSeconds = 0.25;
  return static_cast<std::uint64_t>(rate.rate() > 0 ? std::min(kUsual, kSeconds * rate.rate()) : kUsual);
}

bool interrupts_mirror(const Error& error) {
  return may_succeed(error) || error.is(Code::cancelled) || error.is(Code::unauthenticated);
}

std::string snapshot_address(const std::string& directory, const std::string& name) {
  return path_with_name(directory, std::string(kSnapshotsName) + "/" + name);
}

}  // namespace vnetfs::node

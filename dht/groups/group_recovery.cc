#include "dht/groups/group_recovery.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/run_to_end.h"
#include "net/channel.h"

namespace vnetfs::dht::groups {

namespace {

net::Recovery as_rebuilt(net::Recovery recovery) {
  recovery.stage = std::max(recovery.stage, net::RecoveryStage::rebuilt);
  return recovery;
}

Base first_base_of(const net::RebuildPartitionRequest& request, Base base) {
  base.group_epoch = request.recovery.epoch;
  base.term = base.hard_state.term = start_of(base.group_epoch);
  base.index = start_of(base.group_epoch) + request.commands.size();
  base.configuration.voters.push_back(base.self);
  base.checkpoint = 1;
  return base;
}

Task<Status> apply_waiting(StateMachine& machine, Index index, raft::Content command) {
  Result<ByteVector> applied = machine.apply(index, command);
  if (applied.is(Code::busy)) {
    CO_RETURN_IF_ERROR(co_await machine.prepare(index, std::vector<raft::Content>(1, command)));
    applied = machine.apply(index, command);
  }
  CO_RETURN_IF_ERROR(applied);
  co_return Status();
}

}  // namespace

void GroupRecovery::loaded() {
  for (const auto& [id, group] : replicas_.all()) {
    auto recovery = known().all().find(id);
    if (recovery != known().all().end() && recovery->second.epoch == group->base().group_epoch)
      note(as_rebuilt(recovery->second));
  }
}

void GroupRecovery::note(const net::Recovery& recovery) {
  if (!context_.recoveries.merge(recovery)) return;
  auto group = replicas_.find(recovery.partition);
  if (group && !group->fenced() && group->base().group_epoch < recovery.epoch) {
    context_.env.log().warn("raft", "the group is being recovered without this replica, which takes no part any more",
                            Field("group", recovery.partition));
    group->fence();
  }
  if (on_learned) on_learned(recovery);
  if (group && context_.listener) context_.listener->changed(recovery.partition);
}

Task<Status> GroupRecovery::learn(std::vector<net::Recovery> recoveries) {
  for (const net::Recovery& recovery : recoveries) note(recovery);
  co_return co_await run_to_end(context_.env.loop(), tasks_, context_.recoveries.save());
}

std::optional<net::SurveyedReplica> GroupRecovery::describe(GroupId id) const {
  net::SurveyedReplica replica{.partition = id, .node = context_.options.self};
  if (const DamagedReplica* damaged = damaged_.find(id)) {
    replica.generation = damaged->self.generation;
    replica.epoch = damaged->group_epoch;
    replica.damaged = true;
    return replica;
  }
  auto group = replicas_.find(id);
  if (!group) return std::nullopt;
  const raft::Raft& raft = group->raft();
  replica.generation = group->base().self.generation;
  replica.epoch = group->base().group_epoch;
  replica.leads = raft.is_leader();
  replica.log_term = raft.log().last_term();
  replica.log_index = raft.log().last_index();
  replica.configuration = encode(raft.configuration());
  if (auto led = group->last_led())
    replica.leaderless_ms = static_cast<std::uint64_t>(to_ms(context_.env.now() - *led));
  return replica;
}

std::vector<raft::Entry> GroupRecovery::unapplied(GroupId id) const {
  std::vector<raft::Entry> commands;
  auto group = replicas_.find(id);
  if (!group) return commands;
  const raft::Log& log = group->raft().log();
  for (Index index = group->raft().applied_index() + 1; index <= log.last_index(); ++index)
    if (log.at(index).kind == raft::EntryKind::command) commands.push_back(log.at(index));
  return commands;
}

bool GroupRecovery::may_serve(const Group& group) const {
  const Instant now = context_.env.now();
  if (now < serves_with_others_) return true;
  const raft::Configuration& members = group.raft().configuration();
  return now < serves_alone_ && members.voters.size() == 1 && !members.joint();
}

Task<Status> GroupRecovery::rebuild(net::RebuildPartitionRequest request) {
  return run_to_end(context_.env.loop(), tasks_, rebuild_reserved(std::move(request)));
}

Task<Status> GroupRecovery::rebuild_reserved(net::RebuildPartitionRequest request) {
  const GroupId id = request.recovery.partition;
  if (!requests_.reserve(id))
    co_return Error(Code::busy, "another replica is being created").with_retry_after(net::kBusyRetryMs);
  Status rebuilt;
  auto group = replicas_.find(id);
  if (known().epoch_of(id) != request.recovery.epoch) {
    rebuilt = Error(Code::superseded, "another recovery of the partition has begun");
  } else if (!group || group->fenced()) {
    // No checkpoint of the old replica may be recorded after the first base record of the new one.
    while (rebuilt.ok() && group && (group->checkpointing || group->installing != 0))
      rebuilt = co_await sleep_for(context_.env, kStatePollPeriod);
    if (group) group->checkpointing = true;
    if (rebuilt.ok()) rebuilt = co_await replace(std::move(request));
    if (group) group->checkpointing = false;
  }
  requests_.release(id);
  co_return rebuilt;
}

Task<Status> GroupRecovery::replace(net::RebuildPartitionRequest request) {
  const GroupId id = request.recovery.partition;
  std::shared_ptr<Group> old = replicas_.find(id);
  const Index last = old ? old->raft().log().last_index() : 0;
  if (request.generation != (last == 0 ? 0 : old->base().self.generation) || last >= start_of(request.recovery.epoch))
    co_return Error(Code::superseded, "the replica on this node has changed");
  if (damaged_.find(id)) CO_RETURN_IF_ERROR(co_await damaged_.remove(id));

  CO_ASSIGN_OR_RETURN(std::shared_ptr<Instance> instance, co_await instances_.create(id));
  Status done;
  if (last != 0) done = co_await copy_state(old, *instance->machine);
  Index index = start_of(request.recovery.epoch);
  for (std::size_t i = 0; done.ok() && i < request.commands.size(); ++i)
    done = co_await apply_waiting(*instance->machine, ++index, request.commands[i]);
  if (done.ok()) {
    const auto saved = co_await instance->save(context_.env, 1, context_.options.wal.cipher);
    if (!saved.ok()) done = saved.error();
  }
  if (!done.ok()) {
    co_await instance->machine->stop();
    co_await instances_.remove(instance->directory);
    co_return done;
  }
  ReplicaImage image{.base = first_base_of(request, replicas_.new_base(*instance))};
  image.hard_state = image.base->hard_state;
  auto written = co_await append_record(*context_.log, id, *image.base);
  if (!written.ok()) {
    // The record may be in the log nevertheless. If not, the next start removes the directory.
    co_await instance->machine->stop();
    co_return std::move(written).error();
  }
  instance->machine->checkpointed();
  replicas_.replace(id, std::move(image), std::move(instance));
  context_.env.log().warn("raft", "rebuilt a group that had no majority", Field("group", id),
                          Field("epoch", request.recovery.epoch));
  note(as_rebuilt(request.recovery));
  (void)(co_await context_.log->truncate(owner_of(id), written->first)).ok();
  co_return Status();
}

// Entries that are not known to be committed may have been, so all of them are applied.
Task<Status> GroupRecovery::copy_state(std::shared_ptr<Group> from, StateMachine& to) {
  const std::vector<raft::Entry> commands = unapplied(from->id());
  const std::uint32_t format = from->machine().format();
  const std::unique_ptr<SnapshotSource> source = from->machine().snapshot();
  while (true) {
    CO_ASSIGN_OR_RETURN(ByteVector piece, co_await source->next_piece(0));
    if (piece.empty()) break;
    CO_RETURN_IF_ERROR(co_await to.add_piece(format, std::move(piece)));
  }
  CO_RETURN_IF_ERROR(co_await to.pieces_end());
  for (const raft::Entry& entry : commands) CO_RETURN_IF_ERROR(co_await apply_waiting(to, entry.index, entry.data));
  co_return Status();
}

}  // namespace vnetfs::dht::groups

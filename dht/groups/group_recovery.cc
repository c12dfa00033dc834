#include "dht/groups/group_recovery.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/run_to_end.h"
#include "dht/groups/remote_replicas.h"
#include "net/channel.h"

namespace vnetfs::dht::groups {

namespace {

net::Recovery as_rebuilt(net::Recovery recovery) {
  recovery.stage = std::max(recovery.stage, net::RecoveryStage::rebuilt);
  return recovery;
}

// An old disk does not know of later rollbacks, and its clock may be old, too. The check of one of them does not cover
// the rollback that this node has just made.
bool hides_own_rollback(const net::Recovery& learned, const net::Recovery& own, const NodeId& self) {
  return own.node == self && own.rollback != 0 && own.stage != net::RecoveryStage::checked &&
         learned.epoch == own.epoch && learned.rollback > own.rollback && learned.stage == net::RecoveryStage::checked;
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

// The last term, and the last index less the entries that are missing. An index of 0 would say that nothing is left.
std::pair<raft::Term, Index> effective_end_of(const LogRemains& remains) {
  if (!remains.state_loads) return {0, 1};
  const raft::Term term = remains.entries.empty() ? remains.base->term : remains.entries.back().term;
  return {term, std::max<Index>(remains.base->index + remains.entries.size(), 1)};
}

}  // namespace

void GroupRecovery::loaded() {
  for (const auto& [id, group] : replicas_.all()) {
    const std::uint32_t epoch = group->base().group_epoch;
    // The list was damaged, and there may be no other node that has it. Whether the check had ended is not known.
    if (known().epoch_of(id) < epoch && group->raft().configuration().members().size() == 1)
      note(as_rebuilt({.partition = id, .epoch = epoch, .node = context_.options.self}));
    if (epoch != 0 && known().epoch_of(id) == epoch) note(as_rebuilt(known().all().at(id)));
  }
}

void GroupRecovery::note(const net::Recovery& recovery) {
  const auto own = known().all().find(recovery.partition);
  if (own != known().all().end() && hides_own_rollback(recovery, own->second, context_.options.self)) {
    net::Recovery renewed = own->second;
    renewed.rollback = recovery.rollback + 1;
    return note(renewed);
  }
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

Task<Status> GroupRecovery::note_rollback(const std::set<GroupId>& outdated) {
  const std::int64_t now = std::max<std::int64_t>(context_.env.clock().wall_now().time_since_epoch().count(), 1);
  std::vector<net::Recovery> rollbacks;
  for (const auto& [id, group] : replicas_.all()) {
    if (outdated.contains(id) || group->fenced()) continue;
    const std::uint64_t before = known().all().contains(id) ? known().all().at(id).rollback : 0;
    rollbacks.push_back({.partition = id,
                         .epoch = group->base().group_epoch,
                         .stage = net::RecoveryStage::rebuilt,
                         .time_ns = now,
                         .node = context_.options.self,
                         .rollback = std::max(before + 1, static_cast<std::uint64_t>(now))});
  }
  return learn(std::move(rollbacks));
}

std::optional<net::SurveyedReplica> GroupRecovery::describe(GroupId id) const {
  net::SurveyedReplica replica{.partition = id, .node = context_.options.self};
  if (const DamagedReplica* damaged = damaged_.find(id)) {
    replica.generation = damaged->self.generation;
    replica.epoch = damaged->group_epoch;
    replica.damaged = true;
    if (const LogRemains* remains = damaged_.remains_of(id))
      std::tie(replica.log_term, replica.log_index) = effective_end_of(*remains);
    return replica;
  }
  auto group = replicas_.find(id);
  if (!group) return std::nullopt;
  const raft::Raft& raft = group->raft();
  replica.generation = group->base().self.generation;
  replica.epoch = group->base().group_epoch;
  replica.unreadable = group->machine().damage().has_value();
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

Task<Result<net::ReadReplicaResponse>> GroupRecovery::read(net::ReadReplicaRequest request) {
  const std::optional<net::SurveyedReplica> own = describe(request.group);
  if (!own || own->epoch != request.group_epoch) co_return Code::not_found;
  net::ReadReplicaResponse response;
  if (const LogRemains* remains = damaged_.remains_of(request.group)) {
    const auto entry = std::ranges::lower_bound(remains->entries, request.entry, {}, &raft::Entry::index);
    if (entry == remains->entries.end() || entry->index != request.entry) co_return Code::not_found;
    response.answer = encode(*entry);
    co_return response;
  }
  if (own->damaged) co_return Code::not_found;
  if (request.entry != 0) {
    const raft::Log& log = replicas_.find(request.group)->raft().log();
    if (!log.has(request.entry)) co_return Code::not_found;
    response.answer = encode(log.at(request.entry));
    co_return response;
  }
  const std::shared_ptr<Instance> instance = replicas_.find(request.group)->instance();
  CO_ASSIGN_OR_RETURN(response.answer, co_await instance->machine->answer_repair(std::move(request.question)));
  co_return response;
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
  const net::SurveyedReplica old = describe(id).value_or(net::SurveyedReplica());
  if (request.generation != (old.log_index == 0 ? 0 : old.generation) ||
      old.log_index >= start_of(request.recovery.epoch))
    co_return Error(Code::superseded, "the replica on this node has changed");
  bool salvaging = old.unreadable || damaged_.remains_of(id);
  auto built = co_await build_instance(request, salvaging);
  // Copying reads everything, and may be the first to find damage.
  if (built.is(Code::damaged) && !std::exchange(salvaging, true)) built = co_await build_instance(request, true);
  CO_ASSIGN_OR_RETURN(std::shared_ptr<Instance> instance, std::move(built));

  ReplicaImage image{.base = first_base_of(request, replicas_.new_base(*instance))};
  image.hard_state = image.base->hard_state;
  Status done;
  Result<wal::BatchPosition> written = wal::BatchPosition();
  if (old.damaged) {
    done = co_await damaged_.supersede(id, *image.base);
  } else {
    if (salvaging || old.log_index == 0) done = co_await instances_.keep_all_of(id, instance->number);
    if (done.ok()) written = co_await append_record(*context_.log, id, *image.base);
    if (!written.ok()) done = written.error();
  }
  if (!done.ok()) {
    // The record may be in the log nevertheless. If not, the next start removes the directory.
    co_await instance->machine->stop();
    co_return done;
  }
  instance->machine->checkpointed();
  replicas_.replace(id, std::move(image), std::move(instance));
  context_.env.log().warn("raft", "rebuilt a group that had no majority or no intact replica", Field("group", id),
                          Field("epoch", request.recovery.epoch));
  note(as_rebuilt(request.recovery));
  (void)(co_await context_.log->truncate(owner_of(id), written->first)).ok();
  co_return Status();
}

Task<Result<std::shared_ptr<Instance>>> GroupRecovery::build_instance(const net::RebuildPartitionRequest& request,
                                                                      bool salvaging) {
  const std::shared_ptr<Group> old = replicas_.find(request.recovery.partition);
  CO_ASSIGN_OR_RETURN(std::shared_ptr<Instance> instance, co_await instances_.create(request.recovery.partition));
  Status done;
  if (salvaging) {
    done = co_await salvage_state(request, *instance->machine);
  } else if (request.generation != 0) {
    done = co_await copy_state(old, *instance->machine);
  }
  Index index = start_of(request.recovery.epoch);
  for (std::size_t i = 0; done.ok() && i < request.commands.size(); ++i)
    done = co_await apply_waiting(*instance->machine, ++index, request.commands[i]);
  if (done.ok()) {
    const auto saved = co_await instance->save(context_.env, 1, context_.options.wal.cipher);
    if (saved.ok()) co_return instance;
    done = saved.error();
  }
  co_await instance->machine->stop();
  co_await instances_.remove(instance->directory);
  co_return done.error();
}

Task<Status> GroupRecovery::salvage_state(const net::RebuildPartitionRequest& request, StateMachine& to) {
  const GroupId id = request.recovery.partition;
  const std::shared_ptr<Group> group = replicas_.find(id);
  const LogRemains* log = damaged_.remains_of(id);
  if (!group && !log) co_return Error(Code::superseded, "the replica on this node has changed");
  RemoteReplicas others(transport_, id, describe(id)->epoch, request.others);
  ReplicaRemains remains{.rebuilt_at = start_of(request.recovery.epoch), .home = request.home};
  if (group) {
    remains.machine = &group->machine();
    remains.index = group->raft().applied_index();
    for (Index index = remains.index + 1; index <= group->raft().log().last_index(); ++index)
      remains.entries.push_back(group->raft().log().at(index));
  } else {
    remains.entries = log->entries;
    remains.end_uncertain = log->end_uncertain;
    CO_RETURN_IF_ERROR(co_await instances_.find_state(id, log->base, remains));
    CO_RETURN_IF_ERROR(co_await others.complete_log(remains));
  }
  co_return co_await to.salvage(remains, others);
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

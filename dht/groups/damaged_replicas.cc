#include "dht/groups/damaged_replicas.h"

#include <utility>
#include <vector>

#include "base/log.h"

namespace vnetfs::dht::groups {

namespace {
// Makes this the only record of the group.
template <class Record>
Task<Status> restart_log(wal::Log& log, GroupId id, Record record) {
  Batch batch(id);
  batch.add(record);
  const std::vector<wal::Record> records = batch.records();
  CO_ASSIGN_OR_RETURN(const wal::BatchPosition written, co_await log.append_from_reserve(records));
  co_return co_await log.truncate(owner_of(id), written.first);
}
}  // namespace

DamagedReplica damaged_replica(const Group& group, std::string why) {
  return DamagedReplica{.group_epoch = group.base().group_epoch, .self = group.base().self, .why = std::move(why)};
}

const DamagedReplica* DamagedReplicas::find(GroupId id) const {
  auto at = replicas_.find(id);
  return at == replicas_.end() ? nullptr : &at->second;
}

Task<Status> DamagedReplicas::record(GroupId id) {
  recording_.insert(id);
  auto written = co_await append_record(*context_.log, id, replicas_.at(id));
  recording_.erase(id);
  co_return written.ok() ? Status() : Status(written.error());
}

Task<Status> DamagedReplicas::remove(GroupId id) {
  if (recording_.contains(id)) co_return Error(Code::busy, "its damage is being recorded");
  if (!changing_.insert(id).second) co_return Error(Code::busy, "its log is being truncated");
  Status dropped;
  // A recovery has continued without it, so it may have changes that the group lacks.
  if (remains_of(id) && context_.recoveries.epoch_of(id) > replicas_.at(id).group_epoch)
    dropped = co_await keep_files(id, std::nullopt);
  if (dropped.ok()) dropped = co_await context_.log->drop_owner(owner_of(id));
  // If all its records are lost, the log does not know the owner.
  if (dropped.ok() || dropped.is(Code::not_found)) dropped = co_await instances_.remove_all_of(id, std::nullopt);
  if (dropped.ok()) {
    replicas_.erase(id);
    remains_.erase(id);
  }
  changing_.erase(id);
  co_return dropped;
}

const LogRemains* DamagedReplicas::remains_of(GroupId id) const {
  const auto at = remains_.find(id);
  return at == remains_.end() ? nullptr : &at->second;
}

Task<Status> DamagedReplicas::save_remains(GroupId id) {
  if (!remains_of(id)) co_return Status();
  co_return co_await instances_.save_log(id, encode(*remains_of(id)));
}

Task<Status> DamagedReplicas::keep_files(GroupId id, std::optional<std::uint64_t> except) {
  CO_RETURN_IF_ERROR(co_await save_remains(id));
  co_return co_await instances_.keep_all_of(id, except);
}

// Until the truncation, a start finds the damage and the new base record, from which the next recovery loses nothing.
Task<Status> DamagedReplicas::supersede(GroupId id, Base base) {
  if (recording_.contains(id) || !changing_.insert(id).second) co_return Error(Code::busy, "its log is being changed");
  Status done = co_await keep_files(id, base.instance);
  if (done.ok()) done = co_await restart_log(*context_.log, id, base);
  if (done.ok()) {
    // What stays is moved by the next start.
    (void)(co_await instances_.remove_all_of(id, base.instance)).ok();
    replicas_.erase(id);
    remains_.erase(id);
  }
  changing_.erase(id);
  co_return done;
}

void DamagedReplicas::truncate_log(GroupId id) {
  if (replicas_.contains(id) && changing_.insert(id).second) tasks_.spawn(replace_records(id));
}

Task<void> DamagedReplicas::replace_records(GroupId id) {
  Status cut = co_await save_remains(id);
  // A full disk must not stop all groups of the node for records that a majority of other voters has.
  const LogRemains* remains = remains_of(id);
  if (cut.is(Code::no_space) && remains->base && remains->base->configuration.voters.size() > 2) cut = Status();
  if (cut.ok()) cut = co_await restart_log(*context_.log, id, replicas_.at(id));
  if (!cut.ok()) {
    context_.env.log().warn("raft", "cannot truncate the log", Field("group", id), Field("why", cut.error()));
    (void)(co_await sleep_for(context_.env, kNoSpaceRetry)).ok();
  }
  changing_.erase(id);
}

}  // namespace vnetfs::dht::groups

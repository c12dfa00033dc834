#include "dht/groups/damaged_replicas.h"

#include <utility>
#include <vector>

#include "base/log.h"

namespace vnetfs::dht::groups {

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
  Status dropped = co_await context_.log->drop_owner(owner_of(id));
  // If all its records are lost, the log does not know the owner.
  if (dropped.ok() || dropped.is(Code::not_found)) dropped = co_await instances_.remove_all_of(id);
  if (dropped.ok()) replicas_.erase(id);
  changing_.erase(id);
  co_return dropped;
}

void DamagedReplicas::truncate_log(GroupId id) {
  if (replicas_.contains(id) && changing_.insert(id).second) tasks_.spawn(replace_records(id));
}

Task<void> DamagedReplicas::replace_records(GroupId id) {
  context_.env.log().warn("raft", "deleting the log records of a damaged replica, because the log needs the space",
                          Field("group", id));
  Batch batch(id);
  batch.add(replicas_.at(id));
  std::vector<wal::Record> records = batch.records();
  auto written = co_await context_.log->append_from_reserve(records);
  Status cut = written.ok() ? Status() : Status(written.error());
  if (cut.ok()) cut = co_await context_.log->truncate(owner_of(id), written->first);
  if (!cut.ok())
    context_.env.log().warn("raft", "cannot truncate the log", Field("group", id), Field("why", cut.error()));
  changing_.erase(id);
}

}  // namespace vnetfs::dht::groups

// Replicas with damaged or outdated data on disk.
#pragma once

#include <map>
#include <set>
#include <string>

#include "base/task_group.h"
#include "dht/groups/group.h"
#include "dht/groups/instances.h"

namespace vnetfs::dht::groups {

inline constexpr const char* kOldDisk = "the disk was restored to an earlier state";

// Describes a replica that is found to be damaged or outdated.
DamagedReplica damaged_replica(const Group& group, std::string why);

// A damaged replica takes no part in its group. Its data is kept until the group replaces or removes it, since it may
// be needed to rebuild the group.
class DamagedReplicas {
 public:
  DamagedReplicas(GroupContext& context, Instances& instances) : context_(context), instances_(instances) {}

  const std::map<GroupId, DamagedReplica>& all() const { return replicas_; }
  // Null if the group has no damaged replica on this node.
  const DamagedReplica* find(GroupId id) const;

  void add(GroupId id, DamagedReplica replica) { replicas_[id] = std::move(replica); }
  // For a replica that is damaged, but not outdated.
  void add_remains(GroupId id, LogRemains remains) { remains_[id] = std::move(remains); }
  // Null if nothing of the replica can be used.
  const LogRemains* remains_of(GroupId id) const;
  // Ends the replica by the first base record of the one that was rebuilt from it. Its files are moved aside.
  Task<Status> supersede(GroupId id, Base base);
  // Writes to the log that the replica is damaged.
  Task<Status> record(GroupId id);
  // Deletes all data of a replica that the group has removed. Returns `busy` during record() and truncate_log().
  Task<Status> remove(GroupId id);
  // Begins to replace the records of the replica by a short one, because the log needs their space. Its remains go
  // to a file.
  void truncate_log(GroupId id);
  Task<void> stop() { return tasks_.stop(); }

 private:
  Task<Status> save_remains(GroupId id);
  Task<Status> keep_files(GroupId id, std::optional<std::uint64_t> except);
  Task<void> replace_records(GroupId id);

  GroupContext& context_;
  Instances& instances_;
  std::map<GroupId, DamagedReplica> replicas_;
  std::map<GroupId, LogRemains> remains_;
  std::set<GroupId> changing_;  // their records are being replaced or deleted
  // record() has not ended. It may wait for space, which truncate_log() makes, but a removal must not overtake it.
  std::set<GroupId> recording_;
  TaskGroup tasks_{context_.env.loop()};
};

}  // namespace vnetfs::dht::groups

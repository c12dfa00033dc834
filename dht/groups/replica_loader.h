// Reads the replicas of this node from its log and its checkpoints, when the node starts.
#pragma once

#include "dht/groups/replicas.h"

namespace vnetfs::dht::groups {

// Every replica that the log mentions becomes either an intact or a damaged one. Files that belong to none of them are
// deleted, unless the log may have lost replicas.
class ReplicaLoader {
 public:
  ReplicaLoader(GroupContext& context, Instances& instances, Replicas& replicas, DamagedReplicas& damaged)
      : context_(context), instances_(instances), replicas_(replicas), damaged_(damaged) {}

  // Returns `bad_config` for the disk of another node, which stays unchanged.
  Task<Status> load();

 private:
  Task<Status> load_one(GroupId id, ReplicaImage image);
  void add_damaged(GroupId id, const ReplicaImage& image);
  Task<Status> add_remains(GroupId id, const ReplicaImage& image, bool state_loads);
  Task<Status> remove_unknown_files();
  Task<Status> remove_old_checkpoints(const Group& group, std::string directory);

  GroupContext& context_;
  Instances& instances_;
  Replicas& replicas_;
  DamagedReplicas& damaged_;
};

}  // namespace vnetfs::dht::groups

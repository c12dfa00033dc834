// A test node with heartbeats and Raft groups.
#pragma once

#include "dht/groups/group_manager.h"
#include "dht/groups/host.h"
#include "dht/heartbeat/failure_detector.h"
#include "tests/scenarios/test_node.h"

namespace vnetfs::sim {

struct RaftCluster : FixedCluster {
  void use(World& simulated) {
    world = &simulated;
    seed = simulated.seed();
  }

  World* world = nullptr;
  std::size_t checkpoint_bytes = 64 * kKiB;
  // If not 0, the log has this many small segments, so that groups advance only when they are asked to.
  std::size_t short_log = 0;
  bool disks_nearly_full = false;
  std::size_t muted = 0;  // the number of a node whose Raft messages are lost, except within a stream of appends
  // Every node has a manager, which replaces nodes that do not respond for `rereplicate_after`.
  bool managed = false;
  Duration unavailable_after = seconds(3), rereplicate_after = seconds(20);
  dht::groups::GroupManagerOptions manager;
  bool created = false;  // the first node has created the groups
};

class RaftMember : public TestNode, private dht::groups::PlacementView {
 public:
  // Null until it has read its disk.
  dht::groups::Host* host() { return host_.get(); }

 protected:
  RaftMember(Env& env, const RaftCluster& cluster, std::size_t number, std::uint64_t boot_epoch);
  Task<Status> open_host(dht::groups::StateMachineFactory& machines);
  // After all handlers were added.
  void start();
  virtual Task<void> stop_services() { co_return; }

  const std::size_t number_;
  TestEndpoint end_;
  net::Server server_;
  dht::MemberDirectory directory_;
  dht::FailureDetector failure_detector_;
  std::unique_ptr<dht::groups::Host> host_;
  TaskGroup tasks_;

 private:
  Task<void> close(bool orderly) final;
  std::vector<NodeId> owners(dht::groups::GroupId group, std::size_t count) const override;
  std::size_t replicas() const override { return 3; }
  dht::groups::NodeAvailability state(const NodeId& node) const override;

  const RaftCluster& cluster_;
  const std::uint64_t boot_epoch_;
  std::unique_ptr<dht::groups::GroupManager> manager_;
  Instant started_{};
};

}  // namespace vnetfs::sim

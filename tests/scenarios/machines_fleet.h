// The hardware of the scenarios in machines.cc, as it really is: the checks do not ask the cluster where a node is.
// Each node runs on a `Machine` of the simulator, called its host here. A machine is a set of hosts that fail together.
#pragma once

#include <deque>

#include "tests/scenarios/full_node.h"
#include "tests/sim/world.h"

namespace vnetfs::sim::failure_domains {

struct FleetNode {
  Machine* host = nullptr;
  std::size_t zone = 0, machine = 0, disk = 0;  // numbered through the whole fleet; zone 0 has no name
  node::NodeOptions options;
  NodeId id;
  bool drained = false, off = false;
  Duration erased_at{-1};

  bool active() const { return !drained && !off; }
};
using Nodes = std::vector<FleetNode*>;

using Level = std::size_t FleetNode::*;
inline constexpr Level kZone = &FleetNode::zone, kMachine = &FleetNode::machine, kDisk = &FleetNode::disk;

// How many of the nodes each domain has, the largest number first. Domains without any are left out.
std::vector<std::size_t> per_domain(const Nodes& nodes, Level level);
Nodes active_of(Nodes nodes);

class Fleet {
 public:
  // `common`: the settings of all nodes.
  Fleet(World& world, node::NodeOptions common, EnvWrap wrap)
      : world_(world), common_(std::move(common)), wrap_(std::move(wrap)) {}

  // Adds a disk that is divided among `parts` nodes, and does not start them.
  Nodes add_disk(std::size_t zone, std::size_t machine, std::uint64_t capacity, std::size_t parts);
  // Starts the node on an empty disk; without a token it creates the cluster. False if it does not become ready.
  bool start_empty(FleetNode& node, const std::string& token);
  void switch_off(const Nodes& nodes);
  void switch_on(const Nodes& nodes);

  Nodes all();
  Nodes active() { return active_of(all()); }
  // The nodes in the same domain, including this one.
  Nodes around(const FleetNode& node, Level level);
  // Those with these ids that are not switched off.
  Nodes running(const std::vector<NodeId>& ids);
  // Searches the drives for at least 32 random bytes. A drive that was erased after `since` may have had them.
  Nodes holding(ByteView content, Duration since);
  ClusterPlan plan_for_clients();
  World& world() { return world_; }

 private:
  World& world_;
  const node::NodeOptions common_;
  const EnvWrap wrap_;
  std::deque<FleetNode> nodes_;
  std::size_t disks_ = 0;
};

}  // namespace vnetfs::sim::failure_domains

// The manager of group members, in the simulated world.
#include "dht/groups/group_manager.h"
#include "tests/scenarios/raft_node.h"
#include "tests/unit/test.h"

using namespace vnetfs;
namespace groups = vnetfs::dht::groups;

TEST_CASE(
    "two hundred groups that start on one node get their members within seconds, with a limited number of changes at a "
    "time") {
  constexpr std::size_t kGroups = 200, kNodes = 3;
  sim::World world(1);
  sim::GroupSetup shared;
  shared.use(world);
  shared.nodes = kNodes;
  shared.managed = true;
  shared.manager.changes_at_once = 8;
  shared.manager.changes_per_second = 1000;
  for (groups::GroupId group = 1; group <= kGroups; ++group) shared.model(group);
  for (std::size_t number = 1; number <= kNodes; ++number) sim::start_group_node(world.add_machine(), shared, number);
  auto complete = [&] {
    groups::Host* host = world.machine(1).as<sim::GroupNode>().host();
    if (!host) return false;
    for (groups::GroupId group = 1; group <= kGroups; ++group) {
      auto view = host->view(group);
      if (!view || view->configuration.joint() || view->configuration.voters.size() < kNodes) return false;
    }
    return true;
  };
  const Duration began = world.now();
  EXPECT(world.run_until(complete, seconds(60)));
  EXPECT_LT(to_seconds(world.now() - began), 5);
  for (std::size_t number = 1; number <= kNodes; ++number) world.machine(number).kill();
}

#include "dht/heartbeat/peer_selection.h"

#include "dht/heartbeat/isolation.h"
#include "tests/sim/dice.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::dht;

namespace {

constexpr Instant kBegin = Instant() + seconds(1000);
constexpr std::size_t kMembers = 16;

// The i-th of kMembers nodes with equal distances on the ring.
NodeId node_at(std::size_t i) {
  NodeId id;
  id.bytes[0] = static_cast<std::uint8_t>(i % kMembers * 256 / kMembers);
  id.bytes[31] = 1;
  return id;
}

struct SelectionRig {
  explicit SelectionRig(Topology topology) : selection(directory, dice, node_at(0), topology) {
    for (std::size_t i = 0; i < kMembers; ++i) report(i, Health::alive, 0);
    selection.start(kBegin);
    selection.directory_complete();
  }
  void report(std::size_t i, Health health, std::uint32_t incarnation) {
    Member member;
    member.id = node_at(i);
    member.address = Address{"10.0.0.1", static_cast<std::uint16_t>(7400 + i)};
    member.boot_epoch = 1;
    member.incarnation = incarnation;
    member.health = health;
    member.state = MembershipState::active;
    member.decision_version = 1;
    REQUIRE(directory.merge(member).ok());
  }
  static std::set<NodeId> nodes(std::initializer_list<std::size_t> numbers) {
    std::set<NodeId> ids;
    for (std::size_t i : numbers) ids.insert(node_at(i));
    return ids;
  }

  MemberDirectory directory;
  sim::Dice dice{1};
  PeerSelection selection;
};

}  // namespace

TEST_CASE("in a ring, living neighbours, partners and two random members are selected") {
  SelectionRig rig(Topology::ring);
  rig.selection.set_partners({node_at(0), node_at(8), node_at(9)});
  rig.report(1, Health::dead, 0);
  rig.report(9, Health::dead, 0);
  PeerSelection::Selected selected = rig.selection.select(kBegin);
  EXPECT(selected.watched == SelectionRig::nodes({2, 3, 8, 14, 15}));
  EXPECT(selected.nearest == SelectionRig::nodes({2, 15}));
  EXPECT_EQ(selected.random.size(), 2);
  EXPECT(selected.drawn == selected.random);
  EXPECT(!rig.selection.outdated());
  EXPECT(!rig.selection.due(kBegin + seconds(1)));
  // The neighbour that returns concerns this node; members on the other side of the ring do not.
  EXPECT(rig.selection.may_select(node_at(1)));
  EXPECT(!rig.selection.may_select(node_at(6)));
  EXPECT(rig.selection.select(kBegin + seconds(1)).drawn.empty());
}

TEST_CASE("a new member in a ring only uses members that it has compared with, until it knows all") {
  SelectionRig rig(Topology::ring);
  rig.selection.start(kBegin);
  EXPECT(rig.selection.add_random(node_at(5)));
  EXPECT(!rig.selection.add_random(node_at(5)));
  PeerSelection::Selected selected = rig.selection.select(kBegin);
  EXPECT(selected.watched.empty());
  EXPECT(selected.random == SelectionRig::nodes({5}));
  EXPECT(rig.selection.outdated());
  rig.selection.directory_complete();
  EXPECT_EQ(rig.selection.select(kBegin).watched.size(), 4);
}

TEST_CASE("without a ring, all living members are selected") {
  SelectionRig rig(Topology::all_to_all);
  rig.report(3, Health::dead, 0);
  PeerSelection::Selected selected = rig.selection.select(kBegin);
  EXPECT_EQ(selected.watched.size(), kMembers - 2);
  EXPECT(!selected.watched.contains(node_at(3)));
  EXPECT(selected.random.empty());
  EXPECT(!rig.selection.add_random(node_at(5)));
}

TEST_CASE("a node that reaches no other considers itself isolated until it reaches any node") {
  SelectionRig rig(Topology::all_to_all);
  Isolation isolation(rig.directory, node_at(0));
  isolation.contacted(node_at(2), kBegin);
  MemberMonitor silent(kBegin);
  silent.probes_requested(3, kBegin + seconds(2));
  EXPECT(isolation.suspected(silent));
  isolation.mark_unreachable(node_at(1));
  EXPECT(rig.directory.unreachable(node_at(1)));
  // No other member is left to be asked about the next one.
  MemberMonitor next(kBegin);
  next.probes_requested(0, kBegin + seconds(3));
  EXPECT(isolation.suspected(next));
  isolation.contacted(node_at(2), kBegin + seconds(4));
  EXPECT(!rig.directory.unreachable(node_at(1)));
  EXPECT(!isolation.suspected(next));
}

TEST_CASE("a member that was dead until recently may have been isolated") {
  SelectionRig rig(Topology::all_to_all);
  Isolation isolation(rig.directory, node_at(0));
  EXPECT(!isolation.was_isolated(node_at(1), kBegin));
  rig.report(1, Health::dead, 0);
  EXPECT(isolation.was_isolated(node_at(1), kBegin));
  rig.report(1, Health::alive, 1);
  isolation.member_returned(node_at(1), kBegin);
  EXPECT(isolation.was_isolated(node_at(1), kBegin + seconds(5)));
  EXPECT(!isolation.was_isolated(node_at(1), kBegin + seconds(11)));
}

TEST_CASE("a node that reaches only the nodes of its own machine is isolated") {
  MemberDirectory directory;
  for (std::uint8_t i = 1; i <= 4; ++i)
    REQUIRE(directory.merge({.id = node_at(i), .location = {.machine = i < 4 ? "alpha" : "beta"}}).ok());
  Isolation isolation(directory, node_at(1));
  MemberMonitor silent(kBegin);
  silent.probes_requested(3, kBegin + seconds(2));
  isolation.mark_unreachable(node_at(3));
  isolation.mark_unreachable(node_at(4));
  isolation.contacted(node_at(2), kBegin + seconds(3));
  EXPECT(isolation.suspected(silent));
  EXPECT(!directory.unreachable(node_at(3)));
  EXPECT(directory.unreachable(node_at(4)));
}

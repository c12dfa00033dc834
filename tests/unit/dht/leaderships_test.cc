// Which node should lead a group, and what nodes tell each other about it.
#include "dht/groups/leaderships.h"

#include "dht/groups/term_exchange.h"
#include "tests/sim/world.h"
#include "tests/unit/dht/replica_rig.h"
#include "tests/unit/test.h"

namespace vnetfs::dht::groups {

namespace {

constexpr GroupId kLedGroup = 7;

Task<Status> report_leaderships(Env& env) {
  ReplicaRig rig(env);
  CO_RETURN_IF_ERROR(co_await rig.open());
  rig.start();
  CO_RETURN_IF_ERROR(co_await rig.create(kLedGroup));
  Leaderships leaderships(rig, rig.replicas);
  const NodeId other = other_replica(1).node;
  EXPECT(!leaderships.of(other).has_value());
  leaderships.on_report(other, 5);
  EXPECT(leaderships.of(other) == 5);
  (void)(co_await sleep_for(env, seconds(11))).ok();
  EXPECT(!leaderships.of(other).has_value());

  leaderships.count_own(3, false);
  EXPECT_EQ(leaderships.reported(), 3);
  leaderships.count_own(3, true);
  EXPECT_EQ(leaderships.reported(), kLeadsNoMore);
  EXPECT(leaderships.has_space(kLedGroup));
  rig.nearly_full = true;
  EXPECT(!leaderships.has_space(kLedGroup));
  EXPECT(leaderships.has_space(kLedGroup + 1));
  co_await rig.stop();
  co_return Status();
}

Task<Status> give_up_leadership(Env& env) {
  ReplicaRig rig(env);
  CO_RETURN_IF_ERROR(co_await rig.open());
  rig.start();
  CO_RETURN_IF_ERROR(co_await rig.create(kLedGroup));
  Leaderships leaderships(rig, rig.replicas);
  const Instant begun = env.now();
  Status impossible = co_await leaderships.transfer(kLedGroup, other_replica(1).node, begun + seconds(5));
  EXPECT(impossible.is(Code::invalid_argument));
  EXPECT(rig.find(kLedGroup)->raft().is_leader());
  // No other node could take over, so there is nothing to wait for.
  co_await leaderships.hand_over(seconds(5));
  EXPECT(!rig.find(kLedGroup)->raft().is_leader());
  EXPECT_LT((env.now() - begun).count(), Duration(seconds(1)).count());
  co_await rig.stop();
  co_return Status();
}

Task<Status> hear_newer_terms(Env& env) {
  ReplicaRig rig(env);
  CO_RETURN_IF_ERROR(co_await rig.open());
  rig.start();
  CO_RETURN_IF_ERROR(co_await rig.create(kLedGroup));
  Leaderships leaderships(rig, rig.replicas);
  TermExchange terms(rig, rig.replicas, leaderships);
  std::vector<GroupTerm> newer(1);
  newer.front().group = kLedGroup;
  newer.front().group_epoch = 1;
  newer.front().term = 100;
  terms.on_newer_terms(other_replica(1).node, newer);
  EXPECT(rig.find(kLedGroup)->raft().is_leader());
  newer.front().group_epoch = 0;
  terms.on_newer_terms(other_replica(1).node, newer);
  EXPECT(!rig.find(kLedGroup)->raft().is_leader());
  EXPECT_EQ(rig.find(kLedGroup)->raft().term(), 100);
  co_await rig.stop();
  co_return Status();
}

}  // namespace

TEST_CASE("reports of leaderships expire, and a full disk takes no more of them") {
  sim::World world(1);
  REQUIRE(world.run(world.add_machine(), report_leaderships).ok());
}

TEST_CASE("a leader without possible successors gives up leadership immediately") {
  sim::World world(1);
  REQUIRE(world.run(world.add_machine(), give_up_leadership).ok());
}

TEST_CASE("a leader steps down when a node reports a newer term of the same group epoch") {
  sim::World world(1);
  REQUIRE(world.run(world.add_machine(), hear_newer_terms).ok());
}

}  // namespace vnetfs::dht::groups

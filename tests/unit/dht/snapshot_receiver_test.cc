#include "dht/groups/snapshot_receiver.h"

#include "tests/sim/world.h"
#include "tests/unit/dht/replica_rig.h"
#include "tests/unit/test.h"

namespace vnetfs::dht::groups {

namespace {

net::OfferSnapshotRequest offer_to(const Group& group) {
  net::OfferSnapshotRequest offer;
  offer.to.group = group.id();
  offer.to.generation = group.base().self.generation;
  offer.group_epoch = group.base().group_epoch;
  offer.term = group.raft().term() + 1;
  offer.index = 1000;
  offer.index_term = 1;
  offer.configuration = voters({group.base().self, other_replica(1)});
  offer.snapshot = 5;
  return offer;
}

void expect_rejected(SnapshotReceiver& receiver, const Group& group) {
  const NodeId leader = other_replica(1).node;
  net::OfferSnapshotRequest offer = offer_to(group);
  ++offer.to.generation;
  EXPECT(receiver.on_offer(leader, offer).is(Code::not_found));
  offer = offer_to(group);
  ++offer.group_epoch;
  EXPECT(receiver.on_offer(leader, offer).is(Code::not_found));
  offer = offer_to(group);
  offer.configuration.pop_back();
  EXPECT(receiver.on_offer(leader, offer).is(Code::invalid_argument));
  offer = offer_to(group);
  offer.snapshot = 0;
  EXPECT(receiver.on_offer(leader, offer).is(Code::invalid_argument));
  offer = offer_to(group);
  offer.term = 0;
  EXPECT(receiver.on_offer(leader, offer).is(Code::superseded));
}

Task<Status> receive_offers(Env& env) {
  ReplicaRig rig(env);
  rig.address_of_others = Address{"10.9.9.9", 1};
  CO_RETURN_IF_ERROR(co_await rig.open());
  rig.start();
  for (GroupId id = 1; id <= 3; ++id) CO_RETURN_IF_ERROR(co_await rig.create(id));
  SnapshotReceiver receiver(rig, rig.transport, rig.instances, rig.bases);
  const NodeId leader = other_replica(1).node;
  expect_rejected(receiver, *rig.find(1));

  net::OfferSnapshotRequest outdated = offer_to(*rig.find(1));
  outdated.index = 1;
  auto unwanted = receiver.on_offer(leader, outdated);
  EXPECT((unwanted.ok() && !unwanted->wanted));

  // A repeated offer continues the transfer. One group receives one snapshot at a time, and a node two.
  const net::OfferSnapshotRequest first = offer_to(*rig.find(1));
  for (int i = 0; i < 2; ++i) {
    auto wanted = receiver.on_offer(leader, first);
    EXPECT((wanted.ok() && wanted->wanted));
  }
  net::OfferSnapshotRequest other = first;
  ++other.snapshot;
  EXPECT(receiver.on_offer(leader, other).is(Code::busy));
  EXPECT(receiver.on_offer(leader, offer_to(*rig.find(2))).ok());
  EXPECT(receiver.on_offer(leader, offer_to(*rig.find(3))).is(Code::busy));

  // The leader is unreachable, so both transfers fail, and leave nothing behind.
  auto ended = [&rig] { return rig.find(1)->installing == 0 && rig.find(2)->installing == 0; };
  const bool failed = co_await rig.wait_until(ended);
  EXPECT(failed);
  EXPECT(receiver.on_offer(leader, offer_to(*rig.find(3))).ok());
  co_await receiver.stop();
  co_await rig.stop();
  co_return Status();
}

}  // namespace

TEST_CASE("a node fetches a snapshot only for the replica and the term that it was made for, and two at a time") {
  sim::World world(1);
  REQUIRE(world.run(world.add_machine(), receive_offers).ok());
}

}  // namespace vnetfs::dht::groups

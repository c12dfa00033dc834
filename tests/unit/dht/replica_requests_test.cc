// Creating and removing replicas at the request of other nodes, and changing members.
#include "dht/groups/replica_requests.h"

#include "dht/groups/member_changes.h"
#include "dht/groups/removal_notices.h"
#include "tests/sim/world.h"
#include "tests/unit/dht/replica_rig.h"
#include "tests/unit/test.h"

namespace vnetfs::dht::groups {

namespace {

constexpr GroupId kRequested = 7;

net::CreateReplicaRequest create_request(std::vector<raft::Replica> members, Index index) {
  net::CreateReplicaRequest request;
  request.group = kRequested;
  request.index = index;
  request.configuration = voters(std::move(members));
  return request;
}

net::RemoveReplicaRequest remove_request(std::uint64_t generation, std::vector<raft::Replica> members, Index index) {
  net::RemoveReplicaRequest request;
  request.replica.group = kRequested;
  request.replica.generation = generation;
  request.term = 1;
  request.index = index;
  request.configuration = voters(std::move(members));
  return request;
}

Task<Status> create_and_remove(Env& env) {
  ReplicaRig rig(env);
  CO_RETURN_IF_ERROR(co_await rig.open());
  ReplicaRequests requests(rig, rig.scheduler, rig.replicas, rig.damaged);
  const std::vector<raft::Replica> others(1, other_replica(1));
  auto early = co_await requests.create(create_request(others, 3));
  EXPECT(early.is(Code::busy));
  rig.start();
  CO_ASSIGN_OR_RETURN(auto created, co_await requests.create(create_request(others, 3)));
  const raft::Replica self = rig.find(kRequested)->base().self;
  EXPECT_EQ(created.generation, self.generation);

  // The leader has added the replica, but the response was lost.
  const std::vector<raft::Replica> all = {other_replica(1), self};
  CO_ASSIGN_OR_RETURN(auto repeated, co_await requests.create(create_request(all, 4)));
  EXPECT_EQ(repeated.generation, self.generation);

  auto another = co_await requests.remove(remove_request(self.generation + 1, others, 5));
  EXPECT(another.ok());
  auto still_member = co_await requests.remove(remove_request(self.generation, all, 5));
  EXPECT(still_member.is(Code::superseded));
  EXPECT(rig.find(kRequested) != nullptr);
  auto removed = co_await requests.remove(remove_request(self.generation, others, 5));
  EXPECT(removed.ok());
  EXPECT(!rig.find(kRequested));
  co_await rig.stop();
  co_return Status();
}

Task<Status> replace_damaged(Env& env) {
  ReplicaRig rig(env);
  CO_RETURN_IF_ERROR(co_await rig.open());
  rig.start();
  CO_RETURN_IF_ERROR(co_await rig.create(kRequested));
  const raft::Replica self = rig.find(kRequested)->base().self;
  rig.replicas.set_aside(rig.find(kRequested));
  ReplicaRequests requests(rig, rig.scheduler, rig.replicas, rig.damaged);
  const std::vector<raft::Replica> all = {other_replica(1), self}, others(1, other_replica(1));
  auto counted_on = co_await requests.create(create_request(all, 9));
  EXPECT(counted_on.is(Code::superseded));
  // The replica stays until it is recorded that it is damaged.
  auto created = co_await requests.create(create_request(others, 10));
  EXPECT(created.is(Code::busy));
  while (created.is(Code::busy)) {
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(10)));
    created = co_await requests.create(create_request(others, 10));
  }
  REQUIRE(created.ok());
  EXPECT_NE(created->generation, self.generation);
  EXPECT(!rig.damaged.find(kRequested));
  co_await rig.stop();
  co_return Status();
}

Task<Status> ask_about_removal(Env& env) {
  ReplicaRig rig(env);
  CO_RETURN_IF_ERROR(co_await rig.open());
  rig.start();
  CO_RETURN_IF_ERROR(co_await rig.create(kRequested));
  RemovalNotices notices(rig, rig.scheduler, rig.transport, rig.damaged);
  const raft::Replica removed = other_replica(1), self = rig.find(kRequested)->base().self;
  raft::Message question;
  question.group = kRequested;
  question.kind = raft::MessageKind::still_leading;
  question.from = removed;
  question.to.node = self.node;
  EXPECT(notices.answer(question));
  EXPECT(rig.dismissed == std::vector<raft::Replica>(1, removed));
  question.from = self;  // a member
  EXPECT(notices.answer(question));
  EXPECT_EQ(rig.dismissed.size(), 1);
  question.to = self;  // for this replica, not for any that leads the group
  EXPECT(!notices.answer(question));

  rig.posted.clear();
  notices.ask(kRequested + 1, removed.node);
  EXPECT(rig.posted.empty());
  rig.replicas.set_aside(rig.find(kRequested));
  notices.ask(kRequested, removed.node);
  EXPECT_EQ(rig.posted.size(), 1);
  EXPECT(rig.posted.back().from == self);
  co_await notices.stop();
  co_await rig.stop();
  co_return Status();
}

Task<Status> change_members(Env& env) {
  ReplicaRig rig(env);
  CO_RETURN_IF_ERROR(co_await rig.open());
  rig.start();
  CO_RETURN_IF_ERROR(co_await rig.create(kRequested));
  MemberChanges changes(rig, rig.transport);
  const Instant deadline = env.now() + seconds(5);
  const raft::Configuration before = rig.find(kRequested)->raft().configuration();
  const NodeId other = other_replica(1).node;
  Status unknown = co_await changes.add_learner(kRequested + 1, other, deadline);
  EXPECT(unknown.is(Code::not_found));
  Status member = co_await changes.add_learner(kRequested, rig.options.self, deadline);
  EXPECT(member.is(Code::exists));
  Status unreachable = co_await changes.add_learner(kRequested, other, deadline);
  EXPECT(unreachable.is(Code::unreachable));
  raft::Configuration more = before;
  more.learners.push_back(other_replica(1));
  Status skipped = co_await changes.change(kRequested, more, deadline);
  EXPECT(skipped.is(Code::invalid_argument));
  EXPECT(rig.find(kRequested)->raft().configuration() == before);
  Status same = co_await changes.change(kRequested, before, deadline);
  EXPECT(same.ok());
  co_await rig.stop();
  co_return Status();
}

}  // namespace

TEST_CASE("a replica is created once, and removed only for a newer configuration without it") {
  sim::World world(1);
  REQUIRE(world.run(world.add_machine(), create_and_remove).ok());
}

TEST_CASE("a damaged replica is replaced as soon as the group does not count on it") {
  sim::World world(1);
  REQUIRE(world.run(world.add_machine(), replace_damaged).ok());
}

TEST_CASE("a leader informs a replica about its removal, and even a damaged replica asks for it") {
  sim::World world(1);
  REQUIRE(world.run(world.add_machine(), ask_about_removal).ok());
}

TEST_CASE("only existing replicas become members of a group") {
  sim::World world(1);
  REQUIRE(world.run(world.add_machine(), change_members).ok());
}

}  // namespace vnetfs::dht::groups

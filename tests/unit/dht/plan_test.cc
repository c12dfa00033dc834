#include "dht/groups/plan.h"

#include "dht/ring/spread.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::dht;
using namespace vnetfs::dht::groups;

namespace {

raft::Replica replica_on(std::uint8_t number) {
  raft::Replica replica;
  replica.node.bytes[0] = number;
  replica.generation = 1;
  return replica;
}

// Node 1 leads a group of 1, 2 and 3 that should be on 2, 3 and 4; all replicas are healthy and up to date.
GroupFacts leader_to_go() {
  GroupFacts facts;
  for (std::uint8_t number = 1; number <= 3; ++number) facts.configuration.voters.push_back(replica_on(number));
  facts.configuration.learners.push_back(replica_on(4));
  facts.self = replica_on(1);
  for (std::uint8_t number = 2; number <= 4; ++number) facts.wanted.push_back(replica_on(number).node);
  facts.state = [](const NodeId&) { return NodeAvailability::available; };
  facts.may_lead = [](const NodeId&) { return true; };
  facts.caught_up = [](const raft::Replica&) { return true; };
  return facts;
}

// The same, but the group should be on these nodes, and has learners on those.
GroupFacts moving_to(const std::vector<std::uint8_t>& wanted, const std::vector<std::uint8_t>& learners) {
  GroupFacts facts = leader_to_go();
  facts.wanted.clear();
  facts.configuration.learners.clear();
  for (std::uint8_t number : wanted) facts.wanted.push_back(replica_on(number).node);
  for (std::uint8_t number : learners) facts.configuration.learners.push_back(replica_on(number));
  return facts;
}

net::FailureDomains on_three_machines(const NodeId& node) { return {0, node.bytes[0] % 3u, node.bytes[0]}; }

// Carries out steps until none is left, and returns the nodes of the voters.
std::vector<std::uint8_t> voters_at_end(GroupFacts& facts, std::size_t per_machine = 1) {
  for (int steps = 0;; ++steps) {
    REQUIRE(steps < 10);
    const Step step = next_step(facts);
    if (step.kind == Step::Kind::nothing) break;
    if (step.kind == Step::Kind::add_learner) facts.configuration.learners.push_back(replica_on(step.node.bytes[0]));
    if (step.kind == Step::Kind::change) facts.configuration = step.target;
    if (step.kind == Step::Kind::transfer) facts.self = replica_on(step.node.bytes[0]);
    REQUIRE(facts.configuration.is_voter(facts.self));
    REQUIRE(spread_of(facts.configuration.voters, facts, &raft::Replica::node).most(Spread::kMachine) <= per_machine);
  }
  std::vector<std::uint8_t> numbers;
  for (const raft::Replica& voter : facts.configuration.voters) numbers.push_back(voter.node.bytes[0]);
  return numbers;
}

}  // namespace

TEST_CASE("a leader that is to be removed transfers its leadership to a voter that can lead") {
  GroupFacts facts = leader_to_go();
  Step step = next_step(facts);
  EXPECT(step.kind == Step::Kind::transfer);
  EXPECT(step.node == replica_on(2).node);

  facts.may_lead = [](const NodeId& node) { return node != replica_on(2).node; };
  step = next_step(facts);
  EXPECT(step.kind == Step::Kind::transfer);
  EXPECT(step.node == replica_on(3).node);
}

TEST_CASE("a leader that is to be removed leaves without a transfer if no other voter can lead") {
  GroupFacts facts = leader_to_go();
  facts.may_lead = [](const NodeId&) { return false; };
  const Step step = next_step(facts);
  REQUIRE(step.kind == Step::Kind::change);
  EXPECT(!step.target.is_voter(replica_on(1)));
  EXPECT(step.target.is_voter(replica_on(4)));
}

TEST_CASE("a group moves to other nodes altogether, also if all its learners are ready at once") {
  GroupFacts facts = moving_to({4, 5, 6}, {4, 5, 6});
  EXPECT(voters_at_end(facts) == std::vector<std::uint8_t>{4, 5, 6});
}

TEST_CASE("a voter that no node can replace keeps its vote until it is evicted") {
  GroupFacts facts = moving_to({1, 2}, {});
  NodeAvailability third = NodeAvailability::unavailable;
  facts.state = [&third](const NodeId& node) {
    return node == replica_on(3).node ? third : NodeAvailability::available;
  };
  EXPECT(voters_at_end(facts) == std::vector<std::uint8_t>{1, 2, 3});
  third = NodeAvailability::gone;
  EXPECT(voters_at_end(facts) == std::vector<std::uint8_t>{1});
}

TEST_CASE("working voters are replaced together, and one that is down at once") {
  GroupFacts facts = moving_to({1, 4, 5}, {});
  facts.caught_up = [](const raft::Replica& replica) { return replica != replica_on(5); };
  EXPECT(voters_at_end(facts) == std::vector<std::uint8_t>{1, 2, 3});
  facts.state = [](const NodeId& node) {
    return node == replica_on(3).node ? NodeAvailability::unavailable : NodeAvailability::available;
  };
  EXPECT(voters_at_end(facts) == std::vector<std::uint8_t>{1, 2, 4});
  facts.caught_up = [](const raft::Replica&) { return true; };
  EXPECT(voters_at_end(facts) == std::vector<std::uint8_t>{1, 4, 5});
}

TEST_CASE("no machine has two votes while a group moves to other disks of its machines") {
  GroupFacts facts = moving_to({4, 5, 6}, {4});
  facts.domains = on_three_machines;
  SUBCASE("all voters work") {}
  SUBCASE("a voter has lost its data") { facts.lost.push_back(replica_on(3)); }
  EXPECT(voters_at_end(facts) == std::vector<std::uint8_t>{4, 5, 6});
}

TEST_CASE("the third of three machines keeps its vote until it is evicted") {
  GroupFacts facts = moving_to({1, 2, 4}, {4});
  facts.domains = on_three_machines;
  NodeAvailability third = NodeAvailability::unavailable;
  facts.state = [&](const NodeId& node) { return node.bytes[0] == 3 ? third : NodeAvailability::available; };
  EXPECT(voters_at_end(facts) == std::vector<std::uint8_t>{1, 2, 3});
  third = NodeAvailability::gone;
  EXPECT(voters_at_end(facts, 2) == std::vector<std::uint8_t>{1, 2, 4});
}

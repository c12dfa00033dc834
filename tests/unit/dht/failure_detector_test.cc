// Data that other modules attach to heartbeats.
#include "dht/heartbeat/failure_detector.h"

#include "net/server.h"
#include "tests/scenarios/records_node.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::sim;
using namespace vnetfs::dht;

namespace {

// Reports new terms in many groups at once, and counts the reports of others.
class ManyGroups final : public HeartbeatPiggyback {
 public:
  LeadershipReport leaderships_for(const NodeId&) override { return {}; }
  void on_leaderships(const NodeId&, const LeadershipReport&) override {}
  std::vector<GroupTerm> newer_terms_for(const NodeId&) override {
    std::vector<GroupTerm> moved(count);
    for (std::size_t i = 0; i < count; ++i) moved[i].group = static_cast<raft::GroupId>(i);
    return moved;
  }
  void on_newer_terms(const NodeId&, const std::vector<GroupTerm>& groups) override { heard = groups.size(); }
  std::size_t count = 0, heard = 0;
};

class HeartbeatNode final : public Program {
 public:
  HeartbeatNode(Env& env, RecordsSetup& shared, std::size_t number)
      : env_(env),
        other_(shared.id(3 - number)),
        end_(env, shared, number, 1),
        server_(end_.net_context, *end_.handshaker),
        failure_detector_(env, end_.peers, end_.dispatcher, directory_, options_of(shared, number)),
        ending_(env.loop()) {
    for (std::size_t one = 1; one <= 2; ++one) {
      Member member;
      member.id = shared.id(one);
      member.address = shared.target(one).address;
      member.boot_epoch = 1;
      member.decision_version = 1;
      member.state = MembershipState::active;
      CHECK(directory_.merge(member).ok());
    }
  }
  Task<void> run() override {
    failure_detector_.set_piggyback(&groups);
    failure_detector_.set_partners(std::vector<NodeId>(1, other_));
    Address everywhere;
    everywhere.port = 7400;
    CHECK(server_.listen(everywhere).ok());
    failure_detector_.start();
    (void)co_await ending_.wait();
    co_await failure_detector_.stop();
    co_await server_.stop();
    co_await end_.peers.stop();
  }
  Task<void> stop() override {
    ending_.wake();
    co_return;
  }
  Duration since_heard() { return env_.now() - failure_detector_.liveness().heard(other_); }
  Duration since_acknowledged() { return env_.now() - failure_detector_.liveness().acknowledged(other_); }
  ManyGroups groups;

 private:
  static FailureDetectorOptions options_of(const RecordsSetup& shared, std::size_t number) {
    FailureDetectorOptions options;
    options.self = shared.id(number);
    return options;
  }
  Env& env_;
  const NodeId other_;
  TestEndpoint end_;
  net::Server server_;
  MemberDirectory directory_;
  FailureDetector failure_detector_;
  WaitPoint ending_;
};

}  // namespace

TEST_CASE(
    "an acknowledgement that cannot list all groups with new terms extends no lease, but counts as a sign of life") {
  World world(1);
  RecordsSetup shared;
  shared.use(world);
  shared.nodes = 2;
  for (std::size_t number = 1; number <= 2; ++number) world.add_machine();
  for (std::size_t number = 1; number <= 2; ++number)
    world.machine(number).start([&shared, number](Env& env) -> std::unique_ptr<Program> {
      return std::make_unique<HeartbeatNode>(env, shared, number);
    });
  world.run_for(seconds(3));
  auto& first = world.machine(1).as<HeartbeatNode>();
  auto& second = world.machine(2).as<HeartbeatNode>();
  EXPECT(first.since_acknowledged() < seconds(1));
  second.groups.count = 5000;
  world.run_for(seconds(5));
  EXPECT(first.since_heard() < seconds(1));
  EXPECT(first.since_acknowledged() > seconds(4));
  EXPECT(first.groups.heard > 100);
  EXPECT(first.groups.heard < 5000);
  second.groups.count = 3;
  world.run_for(seconds(3));
  EXPECT(first.since_acknowledged() < seconds(1));
  EXPECT_EQ(first.groups.heard, 3);
  for (std::size_t number = 1; number <= 2; ++number) world.machine(number).kill();
}

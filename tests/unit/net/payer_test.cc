// A node makes the client of another node pause, if that one keeps it busy with expensive calls.
#include "base/loop_scheduler.h"
#include "tests/unit/net/node.h"
#include "tests/unit/test.h"

namespace vnetfs::net::test {
namespace {

struct EqualSteps final : StepTimer {
  explicit EqualSteps(Duration each) : time(each) {}
  void start() override {}
  Duration stop() override { return time; }
  const Duration time;
};

Task<void> apply_commits(Env& env, LoopPayer payer, Instant until) {
  while (env.now() < until) {
    (void)(co_await sleep_for(env, std::chrono::microseconds(100))).ok();
    RemoteStep(env.loop(), payer).end_commit();
  }
}

Task<int> call_for_tenant(NetProgram& from, Target to) {
  Env& env = from.env();
  const LoopClient tenant{"tenant/", ""};
  // The connection outlives the request.
  (void)(co_await from.peers.call<Echo>(to, EchoRequest())).ok();
  const LoopCharge charge(env.loop(), tenant);
  int calls = 0;
  for (const Instant until = env.now() + seconds(2); env.now() < until; ++calls) {
    const auto reply = co_await from.peers.call<Echo>(to, EchoRequest());
    EXPECT(reply.ok());
  }
  co_return calls;
}

LoopPayer payer_named(Loop& loop, const std::string& party) {
  const LoopCharge charge(loop, LoopClient{party, ""});
  return LoopScheduler::payer(loop);
}

// Meanwhile the node that serves the calls applies commits of `committer`.
int calls_of_tenant(const std::string& committer) {
  sim::World world(1);
  sim::Machine &origin = world.add_machine(), &leader = world.add_machine();
  NetProgram& caller = start_node(origin);
  Env &near = caller.env(), &far = start_node(leader).env();
  const LoopScheduler of_origin(near.loop(), near.clock(),
                                std::make_unique<EqualSteps>(std::chrono::microseconds(400)));
  const LoopScheduler of_leader(far.loop(), far.clock(), std::make_unique<EqualSteps>(milliseconds(2)));
  leader.spawn(apply_commits(far, payer_named(near.loop(), committer), far.now() + seconds(2)));
  return world.run(origin, [&](Env&) { return call_for_tenant(caller, target_of(leader)); });
}

TEST_CASE("expensive calls make their payer pause, if others need the node that serves them") {
  EXPECT(calls_of_tenant("tenant/") > 500);
  for (const char* other : {"", "other/"}) {
    const int beside_others = calls_of_tenant(other);
    EXPECT(beside_others > 50);
    EXPECT(beside_others < 100);
  }
}

}  // namespace
}  // namespace vnetfs::net::test

// Clients connect, call, cancel and disconnect in all ways and at all moments, with faults everywhere. Afterwards no
// connection, timer or waiting coroutine may be left.
#include "base/deadline.h"
#include "tests/scenarios/rpc_node.h"
#include "tests/sim/fabric.h"
#include "tests/sim/process.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kWorkers = 6;
constexpr Duration kServeFor = milliseconds(30);
constexpr Duration kConnectWithin = seconds(2);
constexpr Duration kChurnFor = seconds(8);
constexpr std::uint64_t kServedEnough = 100;
constexpr Duration kServeWithin = seconds(60);
// Longer than the timeouts of idle connections and silent peers.
constexpr Duration kIdleTime = seconds(150);

// The operations of all clients. Lives in the scenario.
struct CallCounts {
  std::uint64_t cycles = 0, answered = 0, failed = 0, abandoned = 0;
};

struct Setting {
  World* world;
  std::uint32_t number;
  RpcSettings rpc;
  std::vector<net::Target> servers;
  CallCounts* count;
};

class EchoServer final : public Program {
 public:
  EchoServer(Env& env, const Setting& setting)
      : node_(env, *setting.world, setting.number, setting.rpc), ending_(env.loop()) {}
  Task<void> run() override {
    Status listening = node_.listen();
    CHECK_MSG(listening.ok(), listening.error().to_string());
    co_await ending_.wait();
    co_await node_.stop();
  }
  Task<void> stop() override {
    ending_.wake();
    co_return;
  }

 private:
  RpcNode node_;
  WaitPoint ending_;
};

class ChurnClient final : public Program {
 public:
  ChurnClient(Env& env, const Setting& setting)
      : env_(env),
        setting_(setting),
        node_(env, *setting.world, setting.number, setting.rpc),
        ending_(env.loop()),
        workers_(env.loop()) {}

  Task<void> run() override {
    for (std::size_t i = 0; i < kWorkers; ++i) workers_.spawn(work());
    co_await ending_.wait();
    co_await workers_.stop();
    co_await node_.stop();
    quiet_ = true;
    // The scenario checks what is left now.
    co_await ending_.wait();
  }
  Task<void> stop() override {
    ending_.wake();
    co_return;
  }
  bool quiet() const { return quiet_; }

 private:
  Task<void> work() {
    while (true) {
      bool shared = env_.random().below(3) == 0;
      if (shared) {
        co_await call_by_name();
      } else {
        Status ended = co_await whole_cycle();
        if (ended.is(Code::cancelled)) co_return;
      }
      ++setting_.count->cycles;
      Status slept = co_await sleep_for(env_, microseconds(env_.random().below(3000)));
      if (!slept.ok()) co_return;
    }
  }

  const net::Target& any_server() { return setting_.servers[env_.random().below(setting_.servers.size())]; }

  // Calls through the shared connection pool, which is sometimes told to drop a connection.
  Task<void> call_by_name() {
    net::Target server = any_server();
    if (env_.random().below(20) == 0) node_.peers.close(server.id, Error(Code::failed, "for a test"));
    net::CallOptions options(milliseconds(1 + env_.random().below(200)));
    auto result = co_await node_.peers.call<net::Echo>(server, echo_request(env_.random().below(500)), options);
    ++(result.ok() ? setting_.count->answered : setting_.count->failed);
  }

  // Calls over a separate connection that may be closed at any moment.
  Task<Status> whole_cycle() {
    net::Target server = any_server();
    auto dialling = env_.network().connect(server.address);
    CO_ASSIGN_OR_RETURN(auto connection,
                        co_await with_timeout<std::unique_ptr<Connection>>(env_, kConnectWithin, std::move(dialling)));
    bool hasty = env_.random().below(10) == 0;
    Duration timeout = hasty ? microseconds(env_.random().below(2000)) : kConnectWithin;
    auto greeting = node_.handshaker->as_client(std::move(connection), server.id, net::Purpose::control);
    CO_ASSIGN_OR_RETURN(auto authenticated,
                        co_await with_timeout<net::AuthenticatedConnection>(env_, timeout, std::move(greeting)));
    net::Channel channel(node_.net_context, std::move(authenticated));
    TaskGroup running(env_.loop()), calls(env_.loop());
    running.spawn(channel.run());
    std::uint64_t wanted = env_.random().below(5);
    for (std::uint64_t i = 0; i < wanted; ++i) calls.spawn(call(channel));
    bool patient = env_.random().below(2) == 0;
    if (patient) {
      co_await calls.join();
    } else {
      Status slept = co_await sleep_for(env_, microseconds(env_.random().below(20'000)));
    }
    bool polite = env_.random().below(2) == 0;
    if (polite) channel.close(Error(Code::closed, "done"));
    co_await calls.stop();
    co_await running.stop();
    co_return Status();
  }

  Task<void> call(net::Channel& channel) {
    std::size_t size = env_.random().below(2000);
    bool hasty = env_.random().below(4) == 0;
    net::CallOptions options(hasty ? Duration(microseconds(env_.random().below(5000))) : Duration(seconds(1)));
    auto result = co_await channel.call<net::Echo>(echo_request(size), options);
    if (result.is(Code::cancelled)) {
      ++setting_.count->abandoned;
    } else {
      ++(result.ok() ? setting_.count->answered : setting_.count->failed);
      if (result.ok() && result->response.data.size() != size)
        setting_.world->violation(FailureKind::safety, "an echo has the wrong size");
    }
  }

  Env& env_;
  const Setting setting_;
  RpcNode node_;
  bool quiet_ = false;
  WaitPoint ending_;
  TaskGroup workers_;
};

template <class P>
Machine& start(World& world, const Setting& setting) {
  Machine& machine = world.add_machine();
  machine.start([setting](Env& env) -> std::unique_ptr<Program> { return std::make_unique<P>(env, setting); });
  return machine;
}

void check_quiet(Run& run, Machine& machine, const Process::Usage& wanted) {
  Process::Usage usage = machine.process()->usage();
  run.expect(usage == wanted, FailureKind::safety,
             machine.name() + " is left with " + usage.to_string() + " instead of " + wanted.to_string());
}

void rpc_churn(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.log_level = LogLevel::warn;
  options.network.resets = 0.0005;
  options.buggify_sites = 0.3;
  World& world = run.make_world(options);
  CallCounts count;
  Setting setting;
  setting.world = &world;
  setting.count = &count;
  setting.rpc.echo_delay = kServeFor;
  // Half of the time of an encrypted handshake is spent in OpenSSL, so only one seed in four uses TLS.
  if (run.seed() % 4 == 0) setting.rpc.transport = net::Transport::tls;
  std::vector<Machine*> servers, clients;
  for (std::uint32_t i = 1; i <= 2; ++i) {
    setting.number = i;
    servers.push_back(&start<EchoServer>(world, setting));
    setting.servers.emplace_back(RpcNode::identity(world, i).id(), servers.back()->address(kRpcPort));
  }
  world.run_for(seconds(1));
  const Process::Usage server_at_rest = servers.front()->process()->usage();
  for (std::uint32_t i = 3; i <= 5; ++i) {
    setting.number = i;
    clients.push_back(&start<ChurnClient>(world, setting));
  }
  FaultInjectorOptions fault_options;
  fault_options.clock_rate = 1;
  fault_options.stop = 0;  // a stopped client would not restart
  fault_options.down_max = 3;
  fault_options.pause_max = milliseconds(400);
  fault_options.lasts_max = seconds(3);
  run.inject_faults(fault_options);
  world.run_for(kChurnFor);
  run.stop_faults();
  std::uint64_t answered = count.answered;
  auto served = [&] { return count.answered > answered + kServedEnough; };
  run.expect(world.run_until(served, kServeWithin), FailureKind::liveness,
             "calls are not answered after the faults have ended");
  for (Machine* client : clients)
    if (client->running()) client->stop();
  world.run_for(kIdleTime);
  if (!world.violations().empty()) return;
  Process::Usage at_the_end;
  at_the_end.waits = 1;  // run() itself
  for (Machine* client : clients) {
    run.expect(client->as<ChurnClient>().quiet(), FailureKind::liveness, client->name() + " did not stop");
    check_quiet(run, *client, at_the_end);
  }
  for (Machine* server : servers) check_quiet(run, *server, server_at_rest);
  world.note(EventKind::note, nullptr,
             std::to_string(count.cycles) + " cycles, " + std::to_string(count.answered) + " answered, " +
                 std::to_string(count.failed) + " failed, " + std::to_string(count.abandoned) + " abandoned");
  run.measure("cycles", count.cycles);
}

const Registration rpc_churn_registration("rpc-churn",
                                          "connecting, calling, cancelling and disconnecting leaks nothing", rpc_churn);

}  // namespace

}  // namespace vnetfs::sim

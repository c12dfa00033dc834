// The client side of records and transactions, over partitions in memory: the network loses, delays and duplicates
// messages, and clients die during their operations.
#include "dht/partition/limits.h"
#include "dht/records_client/records_client.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/records_workload.h"
#include "tests/sim/scenario.h"
#include "tests/support/local_partition_client.h"

namespace vnetfs::sim {

namespace {

class LocalClient final : public Program {
 public:
  LocalClient(Env& env, dht::LocalNetwork& network, dht::LocalPartitionClientOptions options, RecordsWorkload& workload)
      : port_(env, network, options),
        client_(env, port_, patient()),
        env_(env),
        workload_(workload),
        ending_(env.loop()),
        tasks_(env.loop()) {}

  Task<void> run() override {
    for (int i = 0; i < 2; ++i) tasks_.spawn(workload_.client(env_, client_));
    tasks_.spawn(workload_.transfer_client(env_, client_));
    co_await ending_.wait();
    co_await tasks_.stop();
    co_await client_.stop();
  }
  Task<void> stop() override {
    ending_.wake();
    co_return;
  }

 private:
  static dht::RecordsClientOptions patient() {
    dht::RecordsClientOptions options;
    options.abort_after = milliseconds(500);
    return options;
  }
  dht::LocalPartitionClient port_;
  dht::RecordsClient client_;
  Env& env_;
  RecordsWorkload& workload_;
  WaitPoint ending_;
  TaskGroup tasks_;
};

// Opens more sessions than a partition remembers, so that clients lose their sessions during their operations.
void forget_sessions(dht::LocalNetwork& network, Dice& dice) {
  dht::Command open;
  open.kind = dht::CommandKind::open_session;
  for (dht::PartitionNumber partition = 0; partition < network.partitions().count(); ++partition) {
    if (dice.one_in(2)) continue;
    for (std::size_t i = 0; i < dht::kSessionsMax; ++i) (void)network.apply(partition, open);
  }
}

void records_local(Run& run) {
  World& world = run.make_world(WorldOptions());
  Dice dice = world.dice("records");
  dht::LocalPartitions partitions(std::uint32_t(1) << dice.between(1, 4));
  World* outside = &world;
  dht::LocalNetwork network(partitions, [outside](Duration delay, std::move_only_function<void()> action) {
    outside->after(delay, std::move(action));
  });
  RecordsWorkload workload(world, RecordsPlan());
  std::optional<Status> audited;
  KilledAtEnd killed(world);
  dht::LocalPartitionClientOptions bad;
  bad.refused = bad.answer_lost = bad.late = bad.doubled = dice.one_in(3) ? 0.15 : 0.02;
  FaultInjectorOptions fault_options;
  fault_options.power_cut = fault_options.stop = fault_options.restart = 0;
  fault_options.partition = fault_options.cut = fault_options.clog = fault_options.slow_link = fault_options.reset =
      fault_options.silence = 0;
  fault_options.bad_network = fault_options.disk_slow = fault_options.disk_hang = fault_options.disk_full =
      fault_options.wall_jump = 0;
  fault_options.down_max = 3;
  auto start = [&](Machine& machine, dht::LocalPartitionClientOptions options) {
    machine.start([&network, &workload, options](Env& env) -> std::unique_ptr<Program> {
      return std::make_unique<LocalClient>(env, network, options, workload);
    });
  };
  for (int i = 0; i < 3; ++i) {
    Machine& machine = world.add_machine();
    machine.keep_running(milliseconds(200));
    start(machine, bad);
    fault_options.machines.push_back(machine.name());
  }
  world.run_for(seconds(1));
  run.inject_faults(fault_options);
  const bool forgetful = dice.one_in(2);
  for (int i = 0; i < 20; ++i) {
    world.run_for(seconds(1));
    if (forgetful && dice.one_in(8)) forget_sessions(network, dice);
  }
  run.stop_faults();
  world.run_for(seconds(4));
  for (std::size_t number = 1; number <= 3; ++number) world.machine(number).kill();
  world.run_for(seconds(4));

  // The last client resolves the transactions that dead clients left.
  Machine& last = world.add_machine("auditor");
  auto audit = [](Env& env, dht::LocalNetwork* through, RecordsWorkload* what,
                  std::optional<Status>* into) -> Task<void> {
    dht::LocalPartitionClient port(env, *through);
    dht::RecordsClient client(env, port);
    Status status = co_await what->read_all(env, client, seconds(30));
    if (status.ok()) status = co_await what->audit(env, client, seconds(30));
    co_await client.stop();
    into->emplace(std::move(status));
  };
  last.start(program(audit, &network, &workload, &audited));
  world.run_until([&audited] { return audited.has_value(); }, seconds(90));
  run.expect(audited && audited->ok(), FailureKind::liveness, "records cannot be read after the faults have ended");
  workload.check();
  run.expect(workload.done > 100 && workload.transfers > 10 && workload.audits > 0, FailureKind::liveness,
             "too few operations were done");
  run.measure("commits", workload.done);
  run.measure("unknown", workload.unknown);
  run.measure("transfers", workload.transfers);
}

const Registration records_local_registration("records-local",
                                              "records stay linearizable while clients die during transactions",
                                              records_local);

}  // namespace

}  // namespace vnetfs::sim

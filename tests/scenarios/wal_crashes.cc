// Write-ahead logs under all faults except damage at rest. Even seeds encrypt them.
#include "tests/scenarios/wal_workload.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

using wal::test::Workload;
using wal::test::WorkloadOptions;

void wal_crashes(Run& run) {
  WorldOptions options;
  options.log_level = LogLevel::error;
  options.drive.sector = run.seed() % 3 == 0 ? 4096 : 512;
  World& world = run.make_world(options);
  Dice dice = world.dice("wal");
  std::size_t count = dice.between(1, 3);
  std::vector<std::shared_ptr<Workload>> workloads;  // also held by the machines, which live longer
  FaultInjectorOptions fault_options;
  fault_options.pause_min = milliseconds(2);
  fault_options.pause_max = milliseconds(60);
  fault_options.lasts_min = milliseconds(1);
  fault_options.lasts_max = milliseconds(100);
  fault_options.down_max = count;
  fault_options.power_cut = 6;
  for (std::size_t i = 0; i < count; ++i) {
    WorkloadOptions setup;
    setup.owners = dice.between(1, 8);
    setup.writers = dice.between(1, 12);
    setup.records_max = dice.between(1, 8);
    setup.bytes_max = dice.one_in(3) ? 200 : 10'000 / setup.records_max;
    setup.faulty = true;
    setup.encrypted = run.seed() % 2 == 0;
    auto workload = std::make_shared<Workload>(world, setup);
    workloads.push_back(workload);
    Machine& machine = world.add_machine();
    machine.on_exit([workload, &machine] {
      workload->crashed();
      workload->check_nonces(machine);
    });
    machine.keep_running(milliseconds(3));
    machine.start([workload](Env& env) { return workload->program()(env); });
    fault_options.machines.push_back(machine.name());
  }
  run.inject_faults(fault_options);
  for (int i = 0; i < 8; ++i) {
    world.run_for(milliseconds(100));
    for (const auto& workload : workloads)
      run.expect(workload->complaint().empty(), FailureKind::safety, workload->complaint());
  }
  run.stop_faults();
  std::vector<std::uint64_t> before;
  for (const auto& workload : workloads) before.push_back(workload->model().batches());
  world.run_for(milliseconds(400));
  for (std::size_t i = 0; i < count; ++i) {
    run.expect(workloads[i]->complaint().empty(), FailureKind::safety, workloads[i]->complaint());
    run.expect(workloads[i]->model().batches() > before[i], FailureKind::liveness,
               "a log accepts no records without faults");
    run.measure("batches", workloads[i]->model().batches());
    run.measure("starts", workloads[i]->opens());
    run.measure("torn tails", workloads[i]->torn());
  }
}

const Registration wal_crashes_registration("wal", "acknowledged log records survive crashes completely and in order",
                                            wal_crashes);

}  // namespace

}  // namespace vnetfs::sim

// Draws random faults from the seed and injects them.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/dice.h"
#include "tests/sim/event_queue.h"
#include "tests/sim/fault.h"

namespace vnetfs::sim {

// Weights are relative; 0 disables a kind of fault.
struct FaultInjectorOptions {
  // The machines to use; all if empty.
  std::vector<std::string> machines;
  Duration pause_min = milliseconds(50), pause_max = seconds(3);   // between two faults
  Duration lasts_min = milliseconds(100), lasts_max = seconds(8);  // duration of a fault
  // The maximum number of machines that are down, paused or without a disk at the same time.
  std::size_t down_max = 1;
  double kill = 4, power_cut = 3, pause = 2, stop = 1, restart = 1;
  double partition = 2, cut = 2, clog = 2, slow_link = 1, reset = 3, silence = 1, bad_network = 1;
  double disk_slow = 1, disk_hang = 0.5, disk_full = 0.5;
  double clock_rate = 0, wall_jump = 1;
  // If there are any, only the wall clocks of these machines jump by hours, and the others by seconds.
  std::vector<std::string> wrong_clocks;
  // A machine that works only in part: any of the faults in fault_injector.cc.
  double half_failure = 0;
  // These lose or damage data. Enable them only for systems with copies elsewhere, or that expect them.
  double lose_disk = 0, flip_bits = 0, disk_errors = 0, disk_broken = 0;
  // The rates of all clocks stay within this factor of each other.
  double clock_ratio_max = 1.25;

  FaultInjectorOptions() {}
};

class FaultInjector final : private ScheduledEvent {
 public:
  FaultInjector(World& world, FaultInjectorOptions options);
  void begin();
  // Injects no new faults. Active ones end by themselves or with recover().
  void end();
  // The faults injected so far, as a plan that can be replayed.
  const FaultPlan& done() const { return done_; }

 private:
  struct Kind {
    std::string action;
    double weight;
    void (FaultInjector::*fill)(Fault&);
  };
  void fire() override;
  void begin_next();
  const Kind& draw_kind();
  std::string any_machine();
  void one_machine(Fault& fault);
  void half_failure(Fault& fault);
  void two_machines(Fault& fault);
  void some_machines(Fault& fault);
  void slow_link(Fault& fault);
  void bad_network(Fault& fault);
  void slow_disk(Fault& fault);
  void full_disk(Fault& fault);
  void disk_errors(Fault& fault);
  void flips(Fault& fault);
  void clock_rate(Fault& fault);
  void wall_jump(Fault& fault);
  std::size_t machines_down() const;

  World& world_;
  FaultInjectorOptions options_;
  std::vector<Kind> kinds_;
  Dice dice_;
  Duration began_{0};
  FaultPlan done_;
};

}  // namespace vnetfs::sim

#include "tests/sim/fault_injector.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "tests/sim/world.h"

namespace vnetfs::sim {

namespace {
// Faults without a duration.
bool momentary(std::string_view action) {
  return action == "restart" || action == "reset" || action == "silence" || action == "flip-bits" ||
         action == "wall-jump";
}
}  // namespace

FaultInjector::FaultInjector(World& world, FaultInjectorOptions options)
    : world_(world), options_(std::move(options)), dice_(world.dice("nemesis")) {
  if (options_.machines.empty())
    for (std::size_t number = 1; number <= world.machines(); ++number)
      options_.machines.push_back(world.machine(number).name());
  const FaultInjectorOptions& o = options_;
  kinds_ = {
      {"kill", o.kill, &FaultInjector::one_machine},
      {"power-cut", o.power_cut, &FaultInjector::one_machine},
      {"pause", o.pause, &FaultInjector::one_machine},
      {"stop", o.stop, &FaultInjector::one_machine},
      {"restart", o.restart, &FaultInjector::one_machine},
      {"lose-disk", o.lose_disk, &FaultInjector::one_machine},
      {"partition", o.partition, &FaultInjector::some_machines},
      {"cut", o.cut, &FaultInjector::two_machines},
      {"clog", o.clog, &FaultInjector::two_machines},
      {"slow-link", o.slow_link, &FaultInjector::slow_link},
      {"reset", o.reset, &FaultInjector::two_machines},
      {"silence", o.silence, &FaultInjector::two_machines},
      {"bad-network", o.bad_network, &FaultInjector::bad_network},
      {"disk-slow", o.disk_slow, &FaultInjector::slow_disk},
      {"disk-hang", o.disk_hang, &FaultInjector::one_machine},
      {"disk-full", o.disk_full, &FaultInjector::full_disk},
      {"disk-errors", o.disk_errors, &FaultInjector::disk_errors},
      {"disk-broken", o.disk_broken, &FaultInjector::one_machine},
      {"flip-bits", o.flip_bits, &FaultInjector::flips},
      {"clock-rate", o.clock_rate, &FaultInjector::clock_rate},
      {"wall-jump", o.wall_jump, &FaultInjector::wall_jump},
      {"half-failure", o.half_failure, &FaultInjector::half_failure},
  };
}

void FaultInjector::begin() {
  began_ = world_.now();
  begin_next();
}

void FaultInjector::end() { world_.event_queue().disarm(*this); }

const FaultInjector::Kind& FaultInjector::draw_kind() {
  double sum = 0;
  for (const Kind& kind : kinds_) sum += kind.weight;
  double left = dice_.unit() * sum;
  for (const Kind& kind : kinds_) {
    if (left < kind.weight) return kind;
    left -= kind.weight;
  }
  return kinds_.front();
}

void FaultInjector::fire() {
  const Kind& kind = draw_kind();
  Fault fault;
  fault.action = kind.action;
  fault.at = world_.now() - began_;
  if (!momentary(kind.action)) fault.lasts = dice_.between(options_.lasts_min, options_.lasts_max);
  (this->*kind.fill)(fault);
  bool allowed = !takes_down(fault.action) || machines_down() < options_.down_max;
  if (allowed && apply(world_, fault).ok()) done_.faults.push_back(std::move(fault));
  begin_next();
}

void FaultInjector::begin_next() {
  world_.event_queue().arm(*this, world_.now() + dice_.between(options_.pause_min, options_.pause_max));
}

std::size_t FaultInjector::machines_down() const {
  std::size_t down = 0;
  for (const std::string& name : options_.machines) {
    Machine& machine = *world_.find_machine(name);
    if (!machine.running() || machine.paused()) ++down;
  }
  return down;
}

std::string FaultInjector::any_machine() { return options_.machines[dice_.below(options_.machines.size())]; }

void FaultInjector::one_machine(Fault& fault) { fault.machine = any_machine(); }

void FaultInjector::half_failure(Fault& fault) {
  static constexpr const char* kActions[] = {"reads-hang",  "writes-hang",      "disk-read-only",     "disk-seeks",
                                             "close-ports", "lose-packets",     "lose-large-packets", "flap",
                                             "starve",      "pause-repeatedly", "no-descriptors"};
  one_machine(fault);
  fault.action = kActions[dice_.below(std::size(kActions))];
  // Most should outlast their detection.
  fault.lasts *= 2;
}

void FaultInjector::two_machines(Fault& fault) {
  fault.machine = any_machine();
  fault.to = any_machine();
}

void FaultInjector::some_machines(Fault& fault) {
  std::vector<std::string> names = options_.machines;
  std::size_t size = 1 + dice_.below(std::max<std::size_t>(names.size() / 2, 1));
  for (std::size_t i = 0; i < size; ++i) std::swap(names[i], names[i + dice_.below(names.size() - i)]);
  names.resize(size);
  fault.group = std::move(names);
}

void FaultInjector::slow_link(Fault& fault) {
  two_machines(fault);
  fault.numbers["delay_ms"] = static_cast<double>(dice_.between(1, 2000));
  if (dice_.one_in(2)) fault.numbers["bytes_per_second"] = static_cast<double>(dice_.between(1 << 14, 1 << 22));
}

void FaultInjector::bad_network(Fault& fault) {
  fault.numbers["resets"] = dice_.one_in(2) ? 0.001 : 0.02;
  fault.numbers["refusals"] = dice_.one_in(2) ? 0.05 : 0.5;
  fault.numbers["read_splits"] = dice_.one_in(2) ? 0.5 : 1.0;
}

void FaultInjector::slow_disk(Fault& fault) {
  one_machine(fault);
  fault.numbers["factor"] = static_cast<double>(dice_.between(2, 200));
}

void FaultInjector::full_disk(Fault& fault) {
  one_machine(fault);
  fault.numbers["left_bytes"] = static_cast<double>(dice_.one_in(2) ? 0 : dice_.below(1 << 20));
}

void FaultInjector::disk_errors(Fault& fault) {
  one_machine(fault);
  static constexpr const char* kSettings[] = {"read", "write", "sync", "names", "flips"};
  fault.numbers[kSettings[dice_.below(std::size(kSettings))]] = dice_.one_in(2) ? 0.001 : 0.05;
}

void FaultInjector::flips(Fault& fault) {
  one_machine(fault);
  fault.numbers["count"] = static_cast<double>(dice_.between(1, 8));
}

void FaultInjector::clock_rate(Fault& fault) {
  one_machine(fault);
  double fastest = std::sqrt(options_.clock_ratio_max);
  fault.numbers["rate"] = 1 / fastest + dice_.unit() * (fastest - 1 / fastest);
}

void FaultInjector::wall_jump(Fault& fault) {
  one_machine(fault);
  const bool stays_right =
      !options_.wrong_clocks.empty() && std::ranges::count(options_.wrong_clocks, fault.machine) == 0;
  auto size = static_cast<double>(dice_.one_in(2) || stays_right ? dice_.below(2000) : dice_.below(86'400'000));
  fault.numbers["by_ms"] = dice_.one_in(2) ? size : -size;
}

}  // namespace vnetfs::sim

#include "tests/sim/fault.h"

#include <algorithm>
#include <cmath>
#include <span>
#include <utility>

#include "tests/sim/drive.h"
#include "tests/sim/fabric.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

namespace {

enum class Needs : std::uint8_t { nothing, machine, link, group };

// The objects that a fault refers to.
struct FaultTarget {
  World& world;
  const Fault& fault;
  Machine* machine = nullptr;
  Machine* to = nullptr;
  std::vector<Machine*> group, rest;
};

using FaultFunction = void (*)(FaultTarget&);

struct Action {
  std::string_view name;
  Needs needs;
  std::vector<std::string_view> settings;
  FaultFunction begin;
  FaultFunction end = nullptr;
  bool takes_down = false;
};

void start_again(FaultTarget& target) {
  target.machine->want_running();
  if (!target.machine->running()) target.machine->start();
}
void kill(FaultTarget& target) { target.machine->kill(); }
void power_cut(FaultTarget& target) { target.machine->power_cut(); }
void lose_disk(FaultTarget& target) { target.machine->lose_disk(); }
void restart(FaultTarget& target) { target.machine->restart(); }
void stop(FaultTarget& target) { target.machine->stop(); }
void pause(FaultTarget& target) { target.machine->pause(); }
void resume(FaultTarget& target) { target.machine->resume(); }

void partition(FaultTarget& target) { target.world.network().partition(target.group, target.rest); }
void rejoin(FaultTarget& target) {
  for (Machine* one : target.group) {
    for (Machine* other : target.rest) {
      target.world.network().heal(*one, *other);
      target.world.network().heal(*other, *one);
    }
  }
}
void cut(FaultTarget& target) { target.world.network().cut(*target.machine, *target.to); }
void heal(FaultTarget& target) { target.world.network().heal(*target.machine, *target.to); }
void clog(FaultTarget& target) { target.world.network().clog(*target.machine, *target.to); }
void release(FaultTarget& target) { target.world.network().release(*target.machine, *target.to); }
void slow_link(FaultTarget& target) {
  auto delay = Duration(std::llround(target.fault.number("delay_ms", 100) * 1e6));
  auto speed = static_cast<std::uint64_t>(target.fault.number("bytes_per_second", 0));
  target.world.network().slow(*target.machine, *target.to, delay, speed);
}
void normal_link(FaultTarget& target) { target.world.network().slow(*target.machine, *target.to, Duration(0), 0); }
void reset(FaultTarget& target) { target.world.network().reset(*target.machine, *target.to); }
void silence(FaultTarget& target) { target.world.network().silence(*target.machine, *target.to); }
void heal_all(FaultTarget& target) { target.world.network().heal_all(); }
void bad_network(FaultTarget& target) {
  NetworkOptions& options = target.world.network().options();
  options.resets = target.fault.number("resets", options.resets);
  options.refusals = target.fault.number("refusals", options.refusals);
  options.read_splits = target.fault.number("read_splits", options.read_splits);
}
void good_network(FaultTarget& target) { target.world.network().options() = target.world.options().network; }

void close_ports(FaultTarget& target) { target.world.network().close_ports(*target.machine); }
void open_ports(FaultTarget& target) { target.world.network().open_ports(*target.machine); }
void lose_packets(FaultTarget& target) { target.machine->faults().packet_loss = target.fault.number("share", 0.2); }
void lose_large_packets(FaultTarget& target) { target.machine->faults().packet_max = 1400; }
void end_packet_loss(FaultTarget& target) {
  target.machine->faults().packet_loss = 0;
  if (std::exchange(target.machine->faults().packet_max, 0) > 0) target.world.network().retransmit();
}
void no_descriptors(FaultTarget& target) { target.machine->faults().no_descriptors = true; }
void end_no_descriptors(FaultTarget& target) { target.machine->faults().no_descriptors = false; }

void set_link_down(Machine& machine, bool down) {
  if (std::exchange(machine.faults().link_down, down) && !down) machine.world().network().retransmit();
}
void set_paused(Machine& machine, bool paused) { paused ? machine.pause() : machine.resume(); }

// A fault that comes and goes. A machine has one at a time.
struct FaultCycle {
  Machine* machine;
  void (*set)(Machine&, bool down);
  Duration down_for, up_for;
  std::uint64_t number;

  void enter(bool down) const {
    if (machine->faults().cycle != number) return;
    set(*machine, down);
    machine->world().after(down ? down_for : up_for, [*this, down] { enter(!down); });
  }
};
void end_cycle(FaultTarget& target) {
  ++target.machine->faults().cycle;
  set_link_down(*target.machine, false);
  set_paused(*target.machine, false);
}
void begin_cycle(FaultTarget& target, void (*set)(Machine&, bool), double down_ms, double up_ms) {
  auto time = [&target](std::string_view name, double otherwise) {
    return milliseconds(std::max(1LL, std::llround(target.fault.number(name, otherwise))));
  };
  end_cycle(target);
  Machine* machine = target.machine;
  FaultCycle{machine, set, time("down_ms", down_ms), time("up_ms", up_ms), machine->faults().cycle}.enter(true);
}
void flap(FaultTarget& target) { begin_cycle(target, set_link_down, 2000, 2000); }
void pause_repeatedly(FaultTarget& target) { begin_cycle(target, set_paused, 2000, 2000); }
// As by a control group. Code takes no virtual time, so a twentieth of a processor is a twentieth of the time.
constexpr int kThrottledMs = 95, kUnthrottledMs = 5;
void set_throttled(Machine& machine, bool throttled) {
  if (!throttled) machine.faults().throttled += milliseconds(kThrottledMs);
  set_paused(machine, throttled);
}
void starve(FaultTarget& target) { begin_cycle(target, set_throttled, kThrottledMs, kUnthrottledMs); }

void disk_full(FaultTarget& target) {
  Drive& drive = target.machine->drive();
  drive.set_capacity(drive.space().used + static_cast<std::uint64_t>(target.fault.number("left_bytes", 0)));
}
void end_disk_full(FaultTarget& target) {
  target.machine->drive().set_capacity(target.machine->drive().options().capacity);
}
void disk_slow(FaultTarget& target) { target.machine->drive().set_slowness(target.fault.number("factor", 20)); }
void disk_quick(FaultTarget& target) { target.machine->drive().set_slowness(1); }
void disk_hang(FaultTarget& target) { target.machine->drive().hang(); }
void reads_hang(FaultTarget& target) { target.machine->drive().hang(Drive::Calls::reads); }
void writes_hang(FaultTarget& target) { target.machine->drive().hang(Drive::Calls::changes); }
void disk_read_only(FaultTarget& target) { target.machine->drive().set_read_only(true); }
void disk_writable(FaultTarget& target) { target.machine->drive().set_read_only(false); }
void disk_seeks(FaultTarget& target) { target.machine->drive().set_seek_time(milliseconds(8)); }
void end_disk_seeks(FaultTarget& target) { target.machine->drive().set_seek_time(Duration(0)); }
void disk_release(FaultTarget& target) { target.machine->drive().release(); }
void disk_broken(FaultTarget& target) { target.machine->drive().set_broken(true); }
void end_disk_broken(FaultTarget& target) { target.machine->drive().set_broken(false); }
void disk_errors(FaultTarget& target) {
  DriveOptions& options = target.machine->drive().options();
  options.read_errors = target.fault.number("read", options.read_errors);
  options.write_errors = target.fault.number("write", options.write_errors);
  options.sync_errors = target.fault.number("sync", options.sync_errors);
  options.name_errors = target.fault.number("names", options.name_errors);
  options.read_flips = target.fault.number("flips", options.read_flips);
}
void disk_sound(FaultTarget& target) {
  const DriveOptions& normal = target.world.options().drive;
  DriveOptions& options = target.machine->drive().options();
  options.read_errors = normal.read_errors;
  options.write_errors = normal.write_errors;
  options.sync_errors = normal.sync_errors;
  options.name_errors = normal.name_errors;
  options.read_flips = normal.read_flips;
}
std::optional<DiskEffect> parse_effect(std::string_view text) {
  if (text.empty() || text == "io-error") return DiskEffect::io_error;
  if (text == "no-space") return DiskEffect::no_space;
  if (text == "kill") return DiskEffect::kill;
  if (text == "power-cut") return DiskEffect::power_cut;
  return std::nullopt;
}
void disk_call(FaultTarget& target) {
  DiskFault fault;
  fault.effect = *parse_effect(target.fault.text("effect"));
  fault.op = parse_disk_op(target.fault.text("op"));
  fault.path = target.fault.text("path");
  fault.skip = static_cast<std::uint64_t>(target.fault.number("skip", 0));
  fault.count = static_cast<std::uint64_t>(target.fault.number("count", 1));
  target.machine->drive().fail(std::move(fault));
}
void forget_disk_calls(FaultTarget& target) { target.machine->drive().clear_faults(); }
void flip_bits(FaultTarget& target) {
  Drive& drive = target.machine->drive();
  std::string path = target.fault.text("path");
  if (path.empty()) {
    drive.flip_bits(static_cast<std::size_t>(target.fault.number("count", 1)));
    return;
  }
  auto bit = static_cast<unsigned>(target.fault.number("bit", 0));
  // A file that does not exist, or is shorter, has nothing to damage.
  (void)drive.flip_bit(path, static_cast<std::uint64_t>(target.fault.number("offset", 0)), bit);
}

void clock_rate(FaultTarget& target) {
  double rate = target.fault.number("rate", 1);
  target.machine->set_clock_rate(std::llround(rate * static_cast<double>(MachineClock::kExact)));
}
void clock_true(FaultTarget& target) { target.machine->set_clock_rate(MachineClock::kExact); }
void wall_jump(FaultTarget& target) {
  target.machine->jump_wall_clock(Duration(std::llround(target.fault.number("by_ms", 0) * 1e6)));
}

std::span<const Action> actions() {
  static const std::vector<Action> list = {
      {"kill", Needs::machine, {}, kill, start_again, true},
      {"power-cut", Needs::machine, {}, power_cut, start_again, true},
      {"lose-disk", Needs::machine, {}, lose_disk, start_again, true},
      {"stop", Needs::machine, {}, stop, start_again, true},
      {"start", Needs::machine, {}, start_again},
      {"restart", Needs::machine, {}, restart},
      {"pause", Needs::machine, {}, pause, resume, true},
      {"resume", Needs::machine, {}, resume},
      {"pause-repeatedly", Needs::machine, {"down_ms", "up_ms"}, pause_repeatedly, end_cycle, true},
      {"starve", Needs::machine, {}, starve, end_cycle, true},
      {"no-descriptors", Needs::machine, {}, no_descriptors, end_no_descriptors},
      {"close-ports", Needs::machine, {}, close_ports, open_ports},
      {"lose-packets", Needs::machine, {"share"}, lose_packets, end_packet_loss},
      {"lose-large-packets", Needs::machine, {}, lose_large_packets, end_packet_loss},
      {"flap", Needs::machine, {"down_ms", "up_ms"}, flap, end_cycle},
      {"partition", Needs::group, {}, partition, rejoin},
      {"cut", Needs::link, {}, cut, heal},
      {"heal", Needs::link, {}, heal},
      {"clog", Needs::link, {}, clog, release},
      {"release", Needs::link, {}, release},
      {"slow-link", Needs::link, {"delay_ms", "bytes_per_second"}, slow_link, normal_link},
      {"reset", Needs::link, {}, reset},
      {"silence", Needs::link, {}, silence},
      {"heal-all", Needs::nothing, {}, heal_all},
      {"bad-network", Needs::nothing, {"resets", "refusals", "read_splits"}, bad_network, good_network},
      {"disk-full", Needs::machine, {"left_bytes"}, disk_full, end_disk_full},
      {"disk-slow", Needs::machine, {"factor"}, disk_slow, disk_quick},
      {"disk-hang", Needs::machine, {}, disk_hang, disk_release},
      {"reads-hang", Needs::machine, {}, reads_hang, disk_release},
      {"writes-hang", Needs::machine, {}, writes_hang, disk_release},
      {"disk-read-only", Needs::machine, {}, disk_read_only, disk_writable, true},
      {"disk-seeks", Needs::machine, {}, disk_seeks, end_disk_seeks},
      {"disk-broken", Needs::machine, {}, disk_broken, end_disk_broken},
      {"disk-errors", Needs::machine, {"read", "write", "sync", "names", "flips"}, disk_errors, disk_sound},
      {"disk-call", Needs::machine, {"effect", "op", "path", "skip", "count"}, disk_call, forget_disk_calls},
      {"flip-bits", Needs::machine, {"count", "path", "offset", "bit"}, flip_bits},
      {"clock-rate", Needs::machine, {"rate"}, clock_rate, clock_true},
      {"wall-jump", Needs::machine, {"by_ms"}, wall_jump},
  };
  return list;
}

const Action* find_action(std::string_view name) {
  for (const Action& action : actions())
    if (action.name == name) return &action;
  return nullptr;
}

Error wrong(const Fault& fault, std::string text) {
  return Error(Code::invalid_argument, "fault \"" + fault.action + "\": " + std::move(text));
}

Status check_settings(const Action& action, const Fault& fault) {
  auto known = [&action](std::string_view name) { return std::ranges::contains(action.settings, name); };
  for (const auto& [name, value] : fault.numbers)
    if (!known(name)) return wrong(fault, "no setting \"" + name + "\"");
  for (const auto& [name, value] : fault.texts)
    if (!known(name)) return wrong(fault, "no setting \"" + name + "\"");
  if (!parse_effect(fault.text("effect"))) return wrong(fault, "no effect \"" + fault.text("effect") + "\"");
  std::string op = fault.text("op");
  if (!op.empty() && !parse_disk_op(op)) return wrong(fault, "no disk operation \"" + op + "\"");
  if (fault.number("rate", 1) <= 0) return wrong(fault, "a clock's rate must be positive");
  if (fault.lasts > Duration(0) && !action.end) return wrong(fault, "has no duration");
  return Status();
}

Result<FaultTarget> look_up(World& world, const Action& action, const Fault& fault) {
  FaultTarget target{world, fault, nullptr, nullptr, {}, {}};
  auto find = [&world](const std::string& name, Machine*& into) {
    return (into = world.find_machine(name)) != nullptr;
  };
  if (action.needs == Needs::machine || action.needs == Needs::link)
    if (!find(fault.machine, target.machine)) return wrong(fault, "no machine \"" + fault.machine + "\"");
  if (action.needs == Needs::link && !find(fault.to, target.to)) return wrong(fault, "no machine \"" + fault.to + "\"");
  if (target.to && target.to == target.machine) return wrong(fault, "a link needs two different machines");
  if (action.needs == Needs::group) {
    if (fault.group.empty()) return wrong(fault, "needs a \"group\" of machines");
    for (const std::string& name : fault.group)
      if (!find(name, target.group.emplace_back())) return wrong(fault, "no machine \"" + name + "\"");
    for (std::size_t number = 1; number <= world.machines(); ++number) {
      Machine* machine = &world.machine(number);
      if (!std::ranges::contains(target.group, machine)) target.rest.push_back(machine);
    }
  }
  return target;
}

void undo(World& world, const Fault& fault) {
  const Action* action = find_action(fault.action);
  auto target = look_up(world, *action, fault);
  world.note(EventKind::fault, nullptr, "end of " + fault.action + " " + fault.machine);
  action->end(*target);
}

}  // namespace

double Fault::number(std::string_view name, double otherwise) const {
  auto found = numbers.find(name);
  return found == numbers.end() ? otherwise : found->second;
}

std::string Fault::text(std::string_view name) const {
  auto found = texts.find(name);
  return found == texts.end() ? std::string() : found->second;
}

bool takes_down(std::string_view name) {
  const Action* action = find_action(name);
  return action && action->takes_down;
}

Status check(World& world, const Fault& fault) {
  const Action* action = find_action(fault.action);
  if (!action) return wrong(fault, "unknown action");
  RETURN_IF_ERROR(check_settings(*action, fault));
  ASSIGN_OR_RETURN([[maybe_unused]] auto target, look_up(world, *action, fault));
  return Status();
}

Status apply(World& world, const Fault& fault) {
  RETURN_IF_ERROR(check(world, fault));
  const Action* action = find_action(fault.action);
  ASSIGN_OR_RETURN(auto target, look_up(world, *action, fault));
  FaultPlan text;
  text.faults.push_back(fault);
  world.note(EventKind::fault, nullptr, text.to_json());
  action->begin(target);
  if (fault.lasts > Duration(0)) {
    auto end = [&world, fault] { undo(world, fault); };
    world.after(fault.lasts, end);
  }
  return Status();
}

Status start(World& world, const FaultPlan& plan) {
  for (const Fault& fault : plan.faults) RETURN_IF_ERROR(check(world, fault));
  for (const Fault& fault : plan.faults) {
    auto begin = [&world, fault] {
      Status applied = apply(world, fault);
      CHECK(applied.ok());
    };
    world.after(fault.at, begin);
  }
  return Status();
}

void recover(World& world) {
  world.note(EventKind::fault, nullptr, "recover");
  world.network().heal_all();
  world.network().options() = world.options().network;
  for (std::size_t number = 1; number <= world.machines(); ++number) {
    Machine& machine = world.machine(number);
    Fault fault;
    FaultTarget target{world, fault, &machine, nullptr, {}, {}};
    for (FaultFunction end :
         {end_disk_full, disk_quick, disk_release, end_disk_broken, disk_sound, forget_disk_calls, disk_writable,
          end_disk_seeks, open_ports, end_packet_loss, end_no_descriptors, end_cycle})
      end(target);
    machine.set_clock_rate(machine.clock().rate());
    start_again(target);
  }
}

}  // namespace vnetfs::sim

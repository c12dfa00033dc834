// Raft groups on real logs and connections, under all faults of a minority of machines, including the loss of a disk,
// and power cuts of all machines at once. Idle groups, whose last messages are lost.
#include "base/log.h"
#include "dht/groups/group_recovery.h"
#include "tests/scenarios/raft_node.h"
#include "tests/sim/drive.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

using dht::groups::GroupId;
using dht::groups::GroupView;

GroupNode* node_on(World& world, std::size_t number) {
  Machine& machine = world.machine(number);
  return machine.running() && machine.program() ? &machine.as<GroupNode>() : nullptr;
}

// The view of the leader of the latest term that can answer reads.
std::optional<GroupView> leader_of(World& world, const GroupSetup& shared, GroupId group) {
  std::optional<GroupView> best;
  for (std::size_t number = 1; number <= shared.nodes; ++number) {
    GroupNode* node = node_on(world, number);
    if (!node || !node->host() || !node->host()->may_read_now(group)) continue;
    auto view = node->host()->view(group);
    if (view && (!best || view->term > best->term)) best = std::move(view);
  }
  return best;
}

// A leader that is transferring its leadership has no lease, but still leads.
bool led_everywhere(World& world, const GroupSetup& shared) {
  for (const auto& [group, model] : shared.models) {
    bool led = false;
    for (std::size_t number = 1; number <= shared.nodes && !led; ++number) {
      GroupNode* node = node_on(world, number);
      auto view = node && node->host() ? node->host()->view(group) : std::nullopt;
      led = view && view->role == dht::raft::Role::leader;
    }
    if (!led) return false;
  }
  return true;
}

// Whether every group has three voters with intact replicas, so that one disk may be lost.
bool sound(World& world, const GroupSetup& shared) {
  for (const auto& [group, model] : shared.models) {
    auto leader = leader_of(world, shared, group);
    if (!leader || leader->configuration.voters.size() != 3 || leader->configuration.joint()) return false;
    std::size_t there = 0;
    for (std::size_t number = 1; number <= shared.nodes; ++number) {
      GroupNode* node = node_on(world, number);
      auto view = node && node->host() ? node->host()->view(group) : std::nullopt;
      if (view && !view->damaged && leader->configuration.is_voter(view->self)) ++there;
    }
    if (there < 3) return false;
  }
  return true;
}

// For the text of a violation.
std::string describe(World& world, const GroupSetup& shared) {
  std::string text;
  for (const auto& [group, model] : shared.models)
    for (std::size_t number = 1; number <= shared.nodes; ++number) {
      GroupNode* node = node_on(world, number);
      auto view = node && node->host() ? node->host()->view(group) : std::nullopt;
      text += "\n  group " + std::to_string(group) + " on m" + std::to_string(number) + ": ";
      if (!view) {
        text += "none";
        continue;
      }
      text += "role " + std::to_string(static_cast<int>(view->role)) + " term " + std::to_string(view->term) +
              " commit " + std::to_string(view->commit) + " applied " + std::to_string(view->applied) + " as " +
              std::to_string(view->self.generation % 1000) + (view->damaged ? " damaged" : "") + " voters";
      for (const auto* list :
           {&view->configuration.voters, &view->configuration.outgoing, &view->configuration.learners}) {
        for (const auto& member : *list) {
          for (std::size_t other = 1; other <= shared.nodes; ++other)
            if (shared.id(other) == member.node) text += " m" + std::to_string(other);
          text += ":" + std::to_string(member.generation % 1000);
        }
        text += " |";
      }
    }
  return text;
}

// Whether every group has three voters, and their machines hold everything that was acknowledged.
bool whole(World& world, const GroupSetup& shared) {
  for (const auto& [group, model] : shared.models) {
    auto leader = leader_of(world, shared, group);
    if (!leader || leader->configuration.voters.size() != 3 || leader->configuration.joint()) return false;
    std::size_t holding = 0;
    for (std::size_t number = 1; number <= shared.nodes; ++number) {
      GroupNode* node = node_on(world, number);
      HistoryMachine* tally = node ? node->tally(group) : nullptr;
      if (!tally || tally->last_index() < model->last_acknowledged()) continue;
      if (leader->configuration.is_voter(node->host()->view(group)->self)) ++holding;
    }
    if (holding < 3) return false;
  }
  return true;
}

void check_everything(Run& run, World& world, const GroupSetup& shared) {
  for (const auto& [group, model] : shared.models) {
    auto leader = leader_of(world, shared, group);
    if (!run.expect(leader.has_value(), FailureKind::liveness, "group " + std::to_string(group) + " has no leader"))
      return;
    for (std::size_t number = 1; number <= shared.nodes; ++number) {
      GroupNode* node = node_on(world, number);
      auto view = node && node->host() ? node->host()->view(group) : std::nullopt;
      HistoryMachine* tally = node ? node->tally(group) : nullptr;
      if (!view || !tally || !leader->configuration.is_voter(view->self)) continue;
      for (const auto& [index, command] : model->acknowledged())
        if (!run.expect(index > tally->last_index() || tally->at(index) == command, FailureKind::safety,
                        "an acknowledged command is lost"))
          return;
    }
  }
}

// Wipes or damages the disk of one machine; only called while sound() holds.
void damage_one(World& world, const GroupSetup& shared, Dice& dice) {
  Machine& machine = world.machine(dice.between(1, shared.nodes));
  if (dice.one_in(2)) {
    machine.lose_disk();
  } else {
    machine.kill();
    machine.drive().flip_bits(3);
  }
  if (!machine.running()) machine.start();
}

// Stops the machines before the objects that they use are destroyed.
struct StopMachines {
  World& world;
  ~StopMachines() {
    for (std::size_t number = 1; number <= world.machines(); ++number) world.machine(number).kill();
  }
};

void power_cut_everywhere(Run& run, World& world, const GroupSetup& shared) {
  for (std::size_t number = 1; number <= shared.nodes; ++number) world.machine(number).power_cut();
  for (std::size_t number = 1; number <= shared.nodes; ++number)
    if (!world.machine(number).running()) world.machine(number).start();
  world.run_until([&] { return whole(world, shared); }, seconds(30));
  run.expect(led_everywhere(world, shared), FailureKind::liveness,
             "no leader after a power cut of all machines" + describe(world, shared));
  check_everything(run, world, shared);
}

void vortex_raft_groups(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.3;
  options.log_level = LogLevel::error;
  GroupSetup shared;
  World& world = run.make_world(options);
  Dice dice = world.dice("raft-groups");
  StopMachines stopped{world};
  shared.use(world);
  shared.nodes = dice.between(3, 5);
  shared.clients = shared.managed = true;
  shared.checkpoint_bytes = dice.one_in(2) ? 8 * kKiB : 64 * kKiB;
  shared.padding = dice.between(10, 2000);
  for (GroupId group = 1, count = static_cast<GroupId>(dice.between(1, 4)); group <= count; ++group)
    (void)shared.model(group);
  FaultInjectorOptions fault_options;
  fault_options.down_max = 1;
  fault_options.pause = 3;
  fault_options.clock_rate = 2;
  for (std::size_t number = 1; number <= shared.nodes; ++number) {
    Machine& machine = world.add_machine();
    machine.keep_running(milliseconds(300));
    start_group_node(machine, shared, number);
    fault_options.machines.push_back(machine.name());
  }
  world.run_until([&] { return sound(world, shared); }, seconds(60));
  if (!run.expect(sound(world, shared), FailureKind::liveness,
                  "the groups did not spread over the machines" + describe(world, shared)))
    return;

  bool damaging = true;
  std::uint64_t hurt = 0;
  world.every(seconds(2), [&] {
    if (!damaging || !dice.one_in(2) || !sound(world, shared)) return;
    ++hurt;
    damage_one(world, shared, dice);
  });
  run.inject_faults(fault_options);
  world.run_for(seconds(40));
  damaging = false;
  run.stop_faults();
  for (std::size_t number = 1; number <= shared.nodes; ++number)
    if (!world.machine(number).running()) world.machine(number).start();
  world.run_until([&] { return led_everywhere(world, shared); }, seconds(10));
  run.expect(led_everywhere(world, shared), FailureKind::liveness,
             "a group has no leader 10 s after the faults ended" + describe(world, shared));
  std::vector<std::uint64_t> before;
  for (const auto& [group, model] : shared.models) before.push_back(model->last_acknowledged());
  world.run_for(seconds(5));
  std::size_t i = 0;
  for (const auto& [group, model] : shared.models)
    run.expect(model->last_acknowledged() > before[i++], FailureKind::liveness,
               "a group accepts no commands without faults" + describe(world, shared));
  shared.quiet = true;
  world.run_until([&] { return whole(world, shared); }, seconds(60));
  run.expect(whole(world, shared), FailureKind::liveness,
             "the groups did not recover all their replicas" + describe(world, shared));
  check_everything(run, world, shared);

  power_cut_everywhere(run, world, shared);
  for (const auto& [group, model] : shared.models) {
    run.measure("commands", model->acknowledged().size());
    run.measure("reads", model->reads());
  }
  run.measure("disks hurt", hurt);
}

std::uint64_t raft_messages(World& world) {
  std::uint64_t sent = 0;
  for (std::size_t number = 1; number <= world.machines(); ++number)
    sent += world.machine(number).env().metrics().counter("vortex_raft_messages_sent_total", "").value();
  return sent;
}

bool falls_silent(World& world) {
  for (int tries = 0; tries < 6; ++tries) {
    const std::uint64_t before = raft_messages(world);
    world.run_for(seconds(10));
    if (raft_messages(world) == before) return true;
  }
  return false;
}

// Loses the Raft messages that the node sends while `action` runs and a moment after it. Its heartbeats arrive.
void lose_messages_of(World& world, GroupSetup& shared, std::size_t number, const std::function<void()>& action) {
  shared.muted = number;
  action();
  world.run_for(milliseconds(100));
  shared.muted = 0;
}

// The leader ceases for good, as when its node alone learns of a recovery. Its followers hear no word of it.
void fence_leader_unnoticed(Run& run, World& world, GroupSetup& shared, GroupId group) {
  const std::optional<GroupView> before = leader_of(world, shared, group);
  if (!run.expect(before.has_value(), FailureKind::liveness, "an idle group has no leader")) return;
  std::size_t number = 1;
  while (shared.id(number) != before->self.node) ++number;
  auto fence = [](Env&, dht::groups::Host& host, GroupId id) {
    return host.recovery().learn({net::Recovery{.partition = id, .epoch = 1}});
  };
  Machine& machine = world.machine(number);
  lose_messages_of(world, shared, number,
                   [&] { CHECK(world.run(machine, fence, *node_on(world, number)->host(), group).ok()); });
  const bool replaced = world.run_until([&] { return leader_of(world, shared, group).has_value(); }, seconds(5));
  run.expect(replaced, FailureKind::liveness, "followers keep a leader that has ceased" + describe(world, shared));
}

void idle_groups(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.log_level = LogLevel::error;
  GroupSetup shared;
  World& world = run.make_world(options);
  Dice dice = world.dice("idle-groups");
  StopMachines stopped{world};
  shared.use(world);
  shared.nodes = dice.between(3, 5);
  shared.clients = shared.managed = true;
  constexpr GroupId kGroups = 12;
  for (GroupId group = 1; group <= kGroups; ++group) (void)shared.model(group);
  for (std::size_t number = 1; number <= shared.nodes; ++number) start_group_node(world.add_machine(), shared, number);
  if (!run.expect(world.run_until([&] { return sound(world, shared); }, seconds(60)), FailureKind::liveness,
                  "the groups did not spread over the machines" + describe(world, shared)))
    return;
  for (int round = 0; round < 4; ++round) {
    shared.quiet = false;
    const std::size_t number = dice.between(1, shared.nodes);
    Machine& machine = world.machine(number);
    const bool restarts = dice.one_in(3);
    if (restarts) machine.kill();
    world.run_for(milliseconds(dice.between(200, 3000)));
    if (restarts) machine.start();
    lose_messages_of(world, shared, number, [&shared] { shared.quiet = true; });
    if (!run.expect(falls_silent(world), FailureKind::liveness, "idle groups keep sending messages") ||
        !run.expect(whole(world, shared), FailureKind::liveness,
                    "an idle replica lacks what was acknowledged" + describe(world, shared)))
      return;
  }
  check_everything(run, world, shared);
  fence_leader_unnoticed(run, world, shared, static_cast<GroupId>(dice.between(1, kGroups)));
}

const Registration idle_groups_registration("idle-groups",
                                            "idle groups send nothing, and yet make up for their last lost messages",
                                            idle_groups);
const Registration raft_groups_registration("raft-groups",
                                            "acknowledged commands survive any faults of a minority of machines",
                                            vortex_raft_groups);

}  // namespace

}  // namespace vnetfs::sim

// Faults of a client of the nodes m1, m2 and m3 that can last until its session has ended.
#pragma once

#include <optional>

#include "tests/sim/fabric.h"
#include "tests/sim/machine.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

inline Task<Status> sleep_up_to(Env& env, std::uint64_t ms) {
  return sleep_for(env, milliseconds(static_cast<std::int64_t>(env.random().below(ms))));
}

// Without a time: for good.
inline void cut_off(World& world, Machine& machine, std::optional<Duration> lasts) {
  for (std::size_t number = 1; number <= 3; ++number) {
    Machine& member = world.machine(number);
    world.network().partition({&machine}, {&member});
    if (!lasts) continue;
    world.after(*lasts, [&world, &machine, &member] {
      world.network().heal(machine, member);
      world.network().heal(member, machine);
    });
  }
}

// Suspends the machine, cuts it off or kills its process, and returns for how long.
inline Duration silence(Env& env, World& world, Machine& machine) {
  const Duration lasts = seconds(env.random().chance(0.7) ? 22 : 3);
  if (env.random().chance(0.2)) {
    world.after(Duration(0), [&machine] { machine.restart(); });
  } else if (env.random().chance(0.5)) {
    world.after(Duration(0), [&world, &machine, lasts] { cut_off(world, machine, lasts); });
  } else {
    world.after(Duration(0), [&machine] { machine.pause(); });
    world.after(lasts, [&machine] { machine.resume(); });
  }
  return lasts;
}

}  // namespace vnetfs::sim

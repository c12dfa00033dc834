#include "tests/sim/drive.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"
#include "tests/unit/wal/value_store_model.h"
#include "tests/unit/wal/value_store_rig.h"

using namespace vnetfs;
using namespace vnetfs::wal::values;

namespace {
ValueStoreOptions small_segments(sim::Dice& dice) {
  ValueStoreOptions options;
  options.segment_bytes = 8 * kKiB << dice.below(6);
  options.writers = 1 + static_cast<unsigned>(dice.below(4));
  options.reserve_bytes = kMiB;
  options.reclaim_dead_share = 0.2;
  options.reclaim_bytes_per_second = dice.one_in(2) ? 0 : 20 * kMiB;
  options.checkpoint_records_min = 20 + dice.below(200);
  options.checkpoint_bytes_min = 64 * kKiB;
  options.background = !dice.one_in(4);
  options.open_files_max = 4 + dice.below(60);
  options.open_records_max = 1 + dice.below(400);
  return options;
}

struct Trial {
  Trial(std::uint64_t seed, std::size_t keys) : model(keys), dice(seed, "value store trial") {}
  ValueModel model;
  sim::Dice dice;
  std::uint64_t device_bytes = 0;
  bool encrypted = false;
  std::uint64_t opened = 0, torn = 0, replayed = 0, reclaimed = 0, checkpoints = 0;
};

Task<void> life(Env& env, Trial& trial) {
  ValueStoreOptions options = small_segments(trial.dice);
  const auto cipher = numbered_cipher(trial.encrypted, env.random());
  options.cipher = cipher.get();
  options.on_damage = [&trial](const wal::values::Damage& damage) {
    if (!damage.torn) trial.model.fault("damage without a flipped bit: " + damage.what);
  };
  std::unique_ptr<wal::device::DeviceDisk> disk;
  auto opening = co_await open_on_device(env, "data/values", options, trial.device_bytes, disk);
  if (!opening.ok()) {
    if (!opening.is(Code::cancelled) && !opening.is(Code::closed))
      trial.model.fault("failed to open:  " + opening.error().to_string());
    co_return;
  }
  auto store = std::move(opening).value();
  ++trial.opened;
  trial.torn += store->open_report().torn.size();
  trial.replayed += store->open_report().records_read;
  Status verified = co_await verify_after_crash(*store, trial.model);
  TaskGroup clients(env.loop());
  if (verified.ok()) {
    for (std::uint64_t i = 0; i < 5; ++i)
      clients.spawn(random_client(env, *store, trial.model, sim::Dice(trial.dice.next(), "client", i)));
    clients.spawn(random_maintenance(env, *store, sim::Dice(trial.dice.next(), "maintenance")));
    WaitPoint forever(env.loop());
    bool woken = co_await forever.wait();
    static_cast<void>(woken);
  }
  co_await clients.stop();
  trial.reclaimed += store->stats().reclaimed_segments;
  trial.checkpoints += store->stats().checkpoints;
  Status stopped = co_await store->stop();
  static_cast<void>(stopped);
}

// One machine with many runs: most end by power cuts, some by kills, a few regularly.
void run_trial(std::uint64_t seed, int rounds, Trial& trial) {
  sim::WorldOptions options;
  options.log_level = LogLevel::error;
  sim::World world(seed, options);
  sim::Machine& machine = world.add_machine();
  Trial* at = &trial;
  machine.start(sim::program([at](Env& env) { return life(env, *at); }));
  for (int round = 0; round < rounds && trial.model.faults().empty(); ++round) {
    const int stretch = trial.device_bytes == 0 ? 1 : 3;  // attaching a device takes further syncs
    world.run_for(stretch *
                  microseconds(static_cast<std::int64_t>(trial.dice.below(trial.dice.one_in(3) ? 3'000 : 60'000))));
    if (trial.dice.one_in(6)) {
      machine.kill();
    } else {
      machine.power_cut();
    }
    trial.model.crashed();
    machine.start();
  }
  world.run_for(milliseconds(200));
  machine.power_cut();
}
}  // namespace

TEST_CASE("acknowledged values survive power cuts, erased ones do not return, and incomplete ones are never read") {
  const std::uint64_t device_bytes = files_or_device(16 * kMiB);
  const char* wanted = std::getenv("VORTEX_POWER_CUTS");
  const int cuts = wanted ? std::atoi(wanted) : 600;
  const char* first = std::getenv("VORTEX_SEED");
  std::uint64_t seed = first ? std::strtoull(first, nullptr, 10) : 1;
  std::uint64_t opened = 0, reclaimed = 0, checkpoints = 0, torn = 0, replayed = 0, reads = 0;
  for (int done = 0; done < cuts; done += 30, ++seed) {
    Trial trial(seed, 40 + seed % 5 * 60);
    trial.device_bytes = device_bytes;
    trial.encrypted = seed % 2 == 0;
    run_trial(seed, 30, trial);
    CAPTURE(seed);
    INFO(trial.model.first_fault());
    REQUIRE(trial.model.faults().empty());
    opened += trial.opened;
    reclaimed += trial.reclaimed;
    checkpoints += trial.checkpoints;
    torn += trial.torn;
    replayed += trial.replayed;
    reads += trial.model.reads;
  }
  DOCTEST_MESSAGE("opened ", opened, ", reads checked ", reads, ", segments reclaimed ", reclaimed, ", checkpoints ",
                  checkpoints, ", torn regions ", torn, ", records read back ", replayed);
  // Make sure that the faults took place.
  EXPECT_GT(opened, static_cast<std::uint64_t>(cuts) / 2);
  EXPECT_GT(reclaimed, static_cast<std::uint64_t>(cuts) / 10);
  EXPECT_GT(checkpoints, static_cast<std::uint64_t>(cuts) / 10);
  if (device_bytes == 0) EXPECT_GT(torn, 0);  // a device hides what was not synced
}

// The store drops no copy by itself, however damaged it seems.
#include "tests/unit/wal/value_store_model.h"
#include "tests/unit/wal/value_store_rig.h"

namespace vnetfs::wal::values {

namespace {
struct QuarantineRig : StoreRig {
  static constexpr std::uint64_t kCount = 20;

  QuarantineRig() {
    options.background = true;
    options.writers = 1;
    options.segment_bytes = kMiB;
    options.on_readable = [this](const Id&) { ++readable; };
    options.matches_id = [](const Id& id, std::uint16_t, ByteView value) { return id == model_id(value[0]); };
    machine.drive().options().cached = 0;
    REQUIRE(open().ok());
    for (std::uint64_t n = 0; n < kCount; ++n) numbers.push_back(put(model_id(n), content(n))->number);
    numbers[0] = put(model_id(0), content(0))->number;
    REQUIRE(sync().ok());
  }
  static ByteVector content(std::uint64_t n) { return ByteVector(3000, static_cast<std::uint8_t>(n)); }
  void fail_reads(std::uint64_t skip = 0, std::uint64_t count = UINT64_MAX) {
    machine.drive().fail({.op = sim::DiskOp::read, .path = "segment-", .skip = skip, .count = count});
  }
  void quarantine_first() {
    REQUIRE(!get(model_id(0)).ok());
    REQUIRE(world.run_until([this] { return !store->has(model_id(0)); }, seconds(1)));
  }
  void expect_intact() {
    for (std::uint64_t n = 0; n < kCount; ++n) {
      CAPTURE(n);
      REQUIRE(world.run_until([&] { return store->has(model_id(n)); }, seconds(700)));
    }
    world.run_for(seconds(3));
    for (std::uint64_t n = 0; n < kCount; ++n) {
      const auto value = get(model_id(n));
      REQUIRE((value.ok() && equal(value->bytes, content(n)) && value->number >= numbers[n]));
    }
  }

  std::vector<CopyNumber> numbers;
  std::size_t readable = 0;
};
}  // namespace

TEST_CASE("copies leave the quarantine by themselves when read errors have passed") {
  QuarantineRig rig;
  rig.fail_reads();
  REQUIRE(rig.run([&](Env&) { return rig.store->scrub(ScrubOptions()); }).ok());
  EXPECT_EQ(rig.store->stats().quarantined, rig.kCount);
  REQUIRE(rig.reclaim().ok());
  const std::uint64_t calls = rig.machine.drive().calls();
  rig.world.run_for(std::chrono::hours(1));
  EXPECT_LT(rig.machine.drive().calls() - calls, 20 * rig.kCount);
  rig.machine.drive().clear_faults();
  rig.expect_intact();
  EXPECT_EQ(rig.damages.size(), rig.kCount);
  EXPECT_EQ(rig.readable, rig.kCount);
}

TEST_CASE("read errors at any point of a start lose no value") {
  for (const std::uint64_t count : {std::uint64_t(20), std::uint64_t(51), UINT64_MAX}) {
    for (std::uint64_t skip = 0; skip < 8; ++skip) {
      INFO("skip ", skip, " count ", count);
      QuarantineRig rig;
      rig.machine.kill();
      rig.options.open_records_max = 8;
      rig.fail_reads(skip, count);
      REQUIRE(rig.open().ok());
      rig.world.run_for(seconds(5));
      REQUIRE(rig.reopen().ok());
      rig.machine.drive().clear_faults();
      rig.expect_intact();
      rig.machine.power_cut();
      REQUIRE(rig.open().ok());
      rig.expect_intact();
    }
  }
}

TEST_CASE("bytes in which a start has found no record are retried for a day, and then saved") {
  QuarantineRig rig;
  const std::string path = rig.files("segment-").front();
  for (std::uint64_t n = 1; n < rig.kCount; ++n) REQUIRE(rig.erase(model_id(n), rig.numbers[n]).ok());
  rig.machine.kill();
  for (const unsigned bit : {1u, 2u}) REQUIRE(rig.machine.drive().flip_bit(path, kSegmentHeaderBytes + 30, bit).ok());
  REQUIRE(rig.open().ok());
  auto reclaimed = [&] { return std::ranges::count(rig.files("segment-"), path) == 0; };
  EXPECT(!rig.world.run_until(reclaimed, std::chrono::hours(23)));
  REQUIRE(rig.world.run_until(reclaimed, std::chrono::hours(2)));
  EXPECT_GT(rig.machine.drive().peek("values/quarantine/" + segment_name(1) + "-64")->size(), rig.content(0).size());
}

TEST_CASE("the last record before a crash is kept despite a ruined header, until it is intact or released") {
  for (const bool passes : {true, false}) {
    QuarantineRig rig;
    rig.store->seal_segments();
    const Id last = model_id(rig.kCount);
    REQUIRE((rig.put(last, rig.content(rig.kCount)).ok() && rig.sync().ok()));
    const std::string path = rig.files("segment-").back();
    auto toggle = [&] {
      for (const unsigned bit : {1u, 2u}) REQUIRE(rig.machine.drive().flip_bit(path, kSegmentHeaderBytes, bit).ok());
    };
    auto reclaimed = [&] { return std::ranges::count(rig.files("segment-"), path) == 0; };
    rig.machine.kill();
    toggle();
    REQUIRE((rig.open().ok() && rig.reopen().ok()));
    REQUIRE(!rig.world.run_until(reclaimed, seconds(60)));
    passes ? toggle() : rig.store->release_gaps();
    EXPECT(rig.world.run_until([&] { return passes ? rig.store->has(last) : reclaimed(); }, seconds(120)));
  }
}

TEST_CASE("a tombstone that a start could not read does not erase its value later") {
  QuarantineRig rig;
  rig.store->seal_segments();
  REQUIRE(rig.erase(model_id(1), rig.numbers[1]).ok());
  const auto filler = rig.put(model_id(99), rig.content(99));
  REQUIRE(rig.erase(model_id(99), filler->number).ok());
  REQUIRE((rig.put(model_id(98), ByteVector(1, 98)).ok() && rig.sync().ok()));
  const std::string path = rig.files("segment-").at(1);
  rig.machine.kill();
  rig.machine.drive().fail({.op = sim::DiskOp::read, .path = path, .count = UINT64_MAX});
  REQUIRE(rig.open().ok());
  rig.machine.drive().clear_faults();
  REQUIRE(rig.world.run_until([&] { return rig.readable == 2; }, seconds(60)));
  REQUIRE(rig.erase(model_id(99), rig.get(model_id(99))->number).ok());
  REQUIRE(rig.world.run_until([&] { return std::ranges::count(rig.files("segment-"), path) == 0; }, seconds(60)));
  rig.expect_intact();
}

TEST_CASE("a quarantined copy is not replaced by wrong bytes, or erased with an older copy number") {
  QuarantineRig rig;
  rig.fail_reads();
  rig.quarantine_first();
  EXPECT(rig.put(model_id(0), rig.content(1)).is(Code::invalid_argument));
  EXPECT(*rig.erase(model_id(0), rig.numbers[1]) == Erased::newer);
  rig.machine.drive().clear_faults();
  rig.expect_intact();
}

TEST_CASE("a segment is reclaimed only after its quarantined copy was erased") {
  QuarantineRig rig;
  const std::string path = rig.files("segment-").front();
  REQUIRE(rig.machine.drive().flip_bit(path, 1000, 0).ok());
  rig.store->seal_segments();
  for (std::uint64_t n = 1; n < rig.kCount; ++n) REQUIRE(rig.erase(model_id(n), rig.numbers[n]).ok());
  auto reclaimed = [&] { return std::ranges::count(rig.files("segment-"), path) == 0; };
  EXPECT(!rig.world.run_until(reclaimed, seconds(60)));
  EXPECT(rig.store->quarantined(model_id(0))->number == rig.numbers[0]);
  EXPECT(*rig.erase(model_id(0), rig.numbers[0]) == Erased::done);
  EXPECT(rig.world.run_until(reclaimed, seconds(60)));
}

TEST_CASE("a scrub is faster while no client uses the store") {
  StoreRig rig;
  REQUIRE(rig.open().ok());
  for (std::uint64_t n = 0; n < 22; ++n) REQUIRE(rig.put(model_id(n), ByteVector(kMiB, 1)).ok());
  REQUIRE(rig.sync().ok());
  ScrubOptions options;
  options.bytes_per_second = kMiB;
  options.speedup_when_idle = 5;
  auto time_of_scrub = [&] {
    const Instant begun = rig.machine.env().now();
    REQUIRE(rig.run([&](Env&) { return rig.store->scrub(options); }).ok());
    return rig.machine.env().now() - begun;
  };
  const Duration alone = time_of_scrub();

  auto keep_storing = [](ValueStore& store) -> Task<void> {
    Status synced;
    for (std::uint64_t n = 100; synced.ok(); ++n) {
      const auto put = co_await store.put(model_id(n), Buffer::copy_of(ByteVector(10, 1)), 0);
      if (!put.ok()) break;
      synced = co_await store.sync();
    }
  };
  rig.machine.spawn(keep_storing(*rig.store));
  EXPECT(time_of_scrub() > 4 * alone);
}

}  // namespace vnetfs::wal::values

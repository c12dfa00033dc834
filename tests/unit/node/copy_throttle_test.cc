// Background copies are slowed down as far as clients need it, and no more.
#include "node/server/throttle/copy_rate.h"

#include "base/task_group.h"
#include "node/server/throttle/copy_throttle.h"
#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

namespace {

constexpr double kChunk = 4 << 20, kDiskSpeed = 400 << 20;

// A node whose clients wait longer the more is copied: twice as long at `capacity`.
struct ThrottleModel {
  CopyRateController controller;
  Instant now{};
  Duration usual = milliseconds(10);
  double capacity = 100 << 20;
  double lowest = CopyRateController::kRateMax, highest = 0;  // rates since reset()
  Duration longest{};

  void serve(Duration lasts, double rate) {
    for (const Instant until = now + lasts; now < until;) {
      now += milliseconds(5);
      const Duration took = std::chrono::duration_cast<Duration>(usual * (1 + rate / capacity));
      longest = std::max(longest, took);
      controller.served(now, RequestKind::write_name, took);
    }
  }
  void copy(Duration lasts) {
    for (const Instant until = now + lasts; now < until;) {
      while (controller.pauses(now)) serve(milliseconds(100), 0);
      controller.held();
      const double rate = controller.rate(now).value_or(CopyRateController::kRateInitial);
      lowest = std::min(lowest, rate);
      highest = std::max(highest, rate);
      const std::chrono::duration<double> busy(kChunk / kDiskSpeed), apart(kChunk / rate);
      controller.begin(now);
      serve(std::chrono::duration_cast<Duration>(busy), rate);
      controller.end(now);
      if (apart > busy) serve(std::chrono::duration_cast<Duration>(apart - busy), rate);
    }
  }
  void reset() {
    lowest = CopyRateController::kRateMax;
    highest = 0;
    longest = Duration(0);
  }
};

}  // namespace

TEST_CASE("copies run as fast as possible while the latency of clients stays below twice the usual") {
  ThrottleModel node;
  node.serve(seconds(10), 0);
  node.copy(seconds(30));
  node.reset();
  node.copy(seconds(120));
  EXPECT_LT(node.longest, 2 * node.usual);
  EXPECT_GT(node.lowest, 0.2 * node.capacity);
  EXPECT_LT(node.highest, node.capacity);
}

TEST_CASE("copies are not limited while no client is active") {
  ThrottleModel node;
  EXPECT(!node.controller.rate(node.now));
  node.serve(seconds(1), 0);
  EXPECT(node.controller.rate(node.now).has_value());
  EXPECT(!node.controller.rate(node.now + seconds(2)));
}

TEST_CASE("copies never stop completely, and accelerate when clients wait less") {
  ThrottleModel node;
  node.serve(seconds(10), 0);
  node.capacity = 1000;
  node.copy(seconds(60));
  EXPECT_EQ(node.lowest, CopyRateController::kRateMin);
  node.capacity = 100 << 20;
  node.copy(seconds(60));
  EXPECT_GT(*node.controller.rate(node.now), 0.2 * node.capacity);
}

TEST_CASE("the usual latency is also measured during copies, and measured again when the load changes") {
  ThrottleModel node;
  node.copy(seconds(30));
  EXPECT_GT(*node.controller.rate(node.now), 2 * CopyRateController::kRateInitial);
  // All requests take five times as long from now on, with or without copies.
  node.usual *= 5;
  node.copy(seconds(300));
  EXPECT_GT(*node.controller.rate(node.now), 0.2 * node.capacity);
}

TEST_CASE("during continuous copies the usual latency stays known, and is measured again") {
  ThrottleModel node;
  node.serve(seconds(10), 0);
  node.copy(std::chrono::minutes(12));
  node.reset();
  node.copy(std::chrono::minutes(12));
  EXPECT_LT(node.highest, node.capacity);
  EXPECT_GT(node.lowest, 0.2 * node.capacity);
  // All requests take a fifth of the time from now on, and copying does not pause for a measurement.
  node.usual /= 5;
  node.copy(std::chrono::minutes(25));
  node.reset();
  node.copy(std::chrono::minutes(5));
  EXPECT_LT(node.highest, node.capacity);
}

TEST_CASE("copies stay slow while requests pile up whose usual latency is unknown") {
  CopyRateController controller;
  Instant now{};
  while (now < Instant{} + std::chrono::minutes(5)) {
    now += milliseconds(600);
    controller.begin(now);
    controller.served(now, RequestKind::write_name, seconds(5));
    controller.end(now);
    controller.held();
    REQUIRE(controller.rate(now).has_value());
    EXPECT_LE(*controller.rate(now), CopyRateController::kRateInitial);
  }
}

namespace {

// A disk on which requests beside a copy take six times as long.
struct SharedDisk {
  explicit SharedDisk(Env& e) : env(e), throttle(e) { client.role = net::Role::client; }

  Task<void> ask() {
    const net::RequestContext context(nullptr, &client, Instant(), 0, Buffer());
    while (true) {
      CopyThrottle::ClientRequest timed(&throttle, RequestKind::put_chunk, context);
      const Duration takes = copying ? milliseconds(30) : milliseconds(5);
      Status served = co_await sleep_for(env, takes);
      if (!served.ok()) co_return;
    }
  }
  Task<void> copy() {
    while (true) {
      Status now = co_await throttle.admit(static_cast<std::size_t>(kChunk));
      if (!now.ok()) co_return;
      CopyThrottle::BackgroundCopy moving(throttle);
      copying = true;
      now = co_await sleep_for(env, milliseconds(20));
      copying = false;
      if (!now.ok()) co_return;
      ++copies;
    }
  }
  // Counts the copies made in ten seconds.
  Task<std::size_t> copies_made(bool with_clients) {
    TaskGroup tasks(env.loop());
    if (with_clients) {
      tasks.spawn(ask());
      (void)(co_await sleep_for(env, seconds(5))).ok();
    }
    tasks.spawn(copy());
    (void)(co_await sleep_for(env, seconds(20))).ok();
    copies = 0;
    (void)(co_await sleep_for(env, seconds(10))).ok();
    const std::size_t made = copies;
    co_await tasks.stop();
    co_return made;
  }

  // Measures how long a copy waits after urgent reads that did not wait.
  Task<Duration> wait_after_charges() {
    TaskGroup tasks(env.loop());
    tasks.spawn(ask());
    (void)(co_await sleep_for(env, seconds(5))).ok();
    for (int i = 0; i < 1000; ++i) throttle.charge(static_cast<std::size_t>(kChunk));
    const Instant begun = env.now();
    (void)(co_await throttle.admit(1)).ok();
    const Duration waited = env.now() - begun;
    co_await tasks.stop();
    co_return waited;
  }

  Env& env;
  CopyThrottle throttle;
  net::PeerInfo client;
  bool copying = false;
  std::size_t copies = 0;
};

}  // namespace

TEST_CASE("on a shared disk copies yield to clients, report it, and use the full speed when the clients are gone") {
  FileRig rig;
  SharedDisk disk(rig.machine.env());
  auto run = [&](bool with_clients) { return rig.run([&](Env&) { return disk.copies_made(with_clients); }); };
  const std::size_t alone = run(false);
  EXPECT_GT(alone, 450);
  EXPECT(disk.throttle.limit_reason().empty());
  const std::size_t beside = run(true);
  EXPECT_GT(beside, 0);
  EXPECT_LT(beside, alone / 20);
  EXPECT_NE(disk.throttle.limit_reason().find("while clients are active"), std::string::npos);
  const Gauge& told = rig.machine.env().metrics().gauge("vortex_background_copy_bytes_per_second", "");
  EXPECT_GT(told.value(), 0);
  EXPECT_EQ(run(false), alone);
  EXPECT_EQ(told.value(), 0);
}

TEST_CASE("urgent reads delay other copies only for a moment, whatever their size") {
  FileRig rig;
  SharedDisk disk(rig.machine.env());
  const Duration waited = rig.run([&](Env&) { return disk.wait_after_charges(); });
  EXPECT_GT(waited, seconds(1));
  EXPECT_LT(waited, seconds(4));
}

namespace {

// A disk that serves one request at a time, in their order. Eight copies always wait for it.
struct QueueingDisk {
  QueueingDisk(Env& e, double bytes_per_second) : env(e), speed(bytes_per_second), throttle(e), tasks(e.loop()) {
    client.role = net::Role::client;
  }

  Duration time_for(double bytes) const {
    return milliseconds(4) + std::chrono::duration_cast<Duration>(std::chrono::duration<double>(bytes / speed));
  }
  Task<Status> transfer(double bytes) {
    busy_until = std::max(busy_until, env.now()) + time_for(bytes);
    return sleep_for(env, busy_until - env.now());
  }
  Task<void> request() {
    const net::RequestContext context(nullptr, &client, Instant(), 0, Buffer());
    const CopyThrottle::ClientRequest timed(&throttle, RequestKind::get_chunk, context);
    const Instant begun = env.now();
    (void)(co_await transfer(16 << 10)).ok();
    latencies.push_back(env.now() - begun);
  }
  Task<Status> copy() {
    CO_RETURN_IF_ERROR(co_await throttle.admit(static_cast<std::size_t>(kChunk)));
    const CopyThrottle::BackgroundCopy moving(throttle);
    CO_RETURN_IF_ERROR(co_await transfer(kChunk));
    copied += kChunk;
    co_return Status();
  }
  Task<void> keep_copying() {
    for (Status status; status.ok();) status = co_await copy();
  }
  // Returns the share of the disk's speed that copies get during a minute with this traffic.
  Task<double> serve(double requests_per_second) {
    copied = 0;
    latencies.clear();
    for (const Instant end = env.now() + seconds(60); env.now() < end;) {
      tasks.spawn(request());
      (void)(co_await sleep_for(env, milliseconds(static_cast<int>(1000 / requests_per_second)))).ok();
    }
    std::ranges::sort(latencies);
    co_return copied / 60 / speed;
  }
  Task<Status> check(double light) {
    co_await serve(light);
    for (int i = 0; i < 8; ++i) tasks.spawn(keep_copying());
    for (int minute = 0; minute < 3; ++minute) {
      const double share = co_await serve(light);
      EXPECT_GT(share, 0.5);
      EXPECT_LT(latencies.back(), milliseconds(400) + 2 * time_for(kChunk));
    }
    const double beside_heavy_traffic = co_await serve(100);
    EXPECT_LT(beside_heavy_traffic, 0.2);
    co_await tasks.stop();
    co_return Status();
  }

  Env& env;
  const double speed;
  CopyThrottle throttle;
  net::PeerInfo client;
  Instant busy_until{};
  double copied = 0;
  std::vector<Duration> latencies;
  TaskGroup tasks;
};

}  // namespace

TEST_CASE("beside light traffic copies use at least half of a slow disk, do not queue up, and yield to heavy traffic") {
  for (const double mib : {30, 80, 200})
    for (const double requests : {1.5, 5.0, 20.0}) {
      INFO(mib, " MiB/s, ", requests, " requests per second");
      FileRig rig;
      QueueingDisk disk(rig.machine.env(), mib * (1 << 20));
      EXPECT(rig.run([&](Env&) { return disk.check(requests); }).ok());
    }
}

}  // namespace vnetfs::node

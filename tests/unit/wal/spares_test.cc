#include <algorithm>

#include "tests/sim/drive.h"
#include "tests/unit/test.h"
#include "tests/unit/wal/rig.h"

using namespace vnetfs;
using namespace vnetfs::wal;
using namespace vnetfs::wal::test;

namespace {
Task<Result<std::size_t>> files_after_refusals(Rig& rig, Env& env, wal::Log& log) {
  sim::DiskFault fault;
  fault.op = sim::DiskOp::sync_directory;
  fault.count = 1000;
  rig.machine.drive().fail(fault);
  std::size_t refused = 0;
  for (int i = 0; i < 100 && refused < 10; ++i) {
    auto appended = co_await append_text(log, 1, std::string(3000, 'z'));
    if (!appended.ok()) ++refused;
  }
  if (refused < 10) co_return Error(Code::internal, "not refused");
  CO_ASSIGN_OR_RETURN(auto entries, co_await env.disk().list("wal"));
  co_return entries.size();
}
}  // namespace

TEST_CASE("a directory that cannot be synced does not fill up with unused segments") {
  Rig rig;
  auto body = [&rig](Env& env, wal::Log& log) { return files_after_refusals(rig, env, log); };
  auto files = rig.with_log<std::size_t>(body);
  std::string why = files.ok() ? std::string() : files.error().to_string();
  INFO(why);
  REQUIRE(files.ok());
  EXPECT_LE(*files, 3u);
}

namespace {
Task<Result<bool>> is_filling(Env& env) {
  CO_ASSIGN_OR_RETURN(const auto entries, co_await env.disk().list("wal"));
  auto unfinished = [](const DirectoryEntry& entry) { return entry.name.ends_with(kUnfinishedSuffix); };
  co_return std::ranges::any_of(entries, unfinished);
}

// On a disk so fast that only pauses take time.
template <class Body>
void with_new_log(Body body) {
  sim::WorldOptions options;
  const sim::Delay instant{microseconds(1), Duration(0), 0, Duration(0)};
  options.drive.read = options.drive.write = options.drive.sync = options.drive.names = instant;
  sim::World world(1, options);
  auto task = [](Env& env, Body work) -> Task<Status> {
    CO_ASSIGN_OR_RETURN(auto log, co_await wal::Log::open(env, "wal", Options()));
    const Status status = co_await work(env, *log);
    co_await log->stop();
    co_return status;
  };
  EXPECT(world.run(world.add_machine(), task, body).ok());
}
}  // namespace

TEST_CASE("an idle log fills its spare segment slowly, but to its end") {
  with_new_log([](Env& env, wal::Log&) -> Task<Status> {
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(100)));
    CO_ASSIGN_OR_RETURN(const bool early, co_await is_filling(env));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
    CO_ASSIGN_OR_RETURN(const bool late, co_await is_filling(env));
    EXPECT(early);
    EXPECT(!late);
    co_return Status();
  });
}

TEST_CASE("a busy log never waits for a pause in the filling of a segment") {
  with_new_log([](Env& env, wal::Log& log) -> Task<Status> {
    for (const std::size_t size : {16 * kKiB, 1400 * kKiB}) {
      for (std::size_t bytes = 0; bytes < 3 * kSegmentBytesDefault; bytes += size) {
        const Instant begun = env.now();
        CO_RETURN_IF_ERROR(co_await append_text(log, 1, std::string(size, 'z')));
        EXPECT(env.now() - begun < milliseconds(9));
      }
    }
    co_return Status();
  });
}

TEST_CASE("retired segments are kept for reuse only if the disk has much space") {
  auto files_after_truncation = [](std::uint64_t capacity) {
    Rig rig;
    rig.machine.drive().set_capacity(capacity);
    auto body = [](Env& env, wal::Log& log) -> Task<Result<std::size_t>> {
      while (log.live_segments() < 12) CO_RETURN_IF_ERROR(co_await append_text(log, 1, std::string(8000, 'z')));
      CO_RETURN_IF_ERROR(co_await log.truncate(1, log.end()));
      CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(10)));
      CO_ASSIGN_OR_RETURN(const auto entries, co_await env.disk().list("wal"));
      co_return entries.size();
    };
    return rig.with_log<std::size_t>(body).value();
  };
  EXPECT_GE(files_after_truncation(1 * kGiB), 12u);
  EXPECT_LE(files_after_truncation(2 * kMiB), 4u);
}

// A log without space for data still accepts what its owners need to truncate.
#include <deque>

#include "base/task_group.h"
#include "tests/sim/drive.h"
#include "tests/unit/test.h"
#include "tests/unit/wal/rig.h"

using namespace vnetfs;
using namespace vnetfs::wal;
using namespace vnetfs::wal::test;

namespace {
Record record_of(const std::string& text) {
  Record record;
  record.owner = 1;
  record.payload = as_bytes(text);
  return record;
}

// Appends a snapshot's base record and truncates everything before it.
Task<Status> make_space(wal::Log& log) {
  std::string text = "base";
  Record base = record_of(text);
  CO_ASSIGN_OR_RETURN(BatchPosition at, co_await log.append_from_reserve(std::span<const Record>(&base, 1)));
  co_return co_await log.truncate(1, at.first);
}

Task<Result<int>> fill_disk(Rig& rig, Env& env, wal::Log& log) {
  // With a single segment no space could be released.
  while (log.spare_segments() == 0) CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(10)));
  sim::DiskFault fault;
  fault.effect = sim::DiskEffect::no_space;
  fault.op = sim::DiskOp::allocate;
  fault.count = 1'000'000;
  rig.machine.drive().fail(fault);
  int rounds = 0;
  for (; rounds < 10; ++rounds) {
    bool refused = false;
    for (int i = 0; i < 200 && !refused; ++i) {
      auto appended = co_await append_text(log, 1, std::string(3000, 'd'));
      refused = appended.is(Code::no_space);
      if (!appended.ok() && !refused) co_return appended.error();
    }
    if (!refused || !log.out_of_segments()) co_return Error(Code::internal, "not refused");
    CO_RETURN_IF_ERROR(co_await make_space(log));
    // An earlier attempt to create a segment may still fail and refuse the records that wait for it.
    Status after = Code::no_space;
    for (int i = 0; i < 3 && after.is(Code::no_space); ++i) {
      auto appended = co_await append_text(log, 1, "after");
      after = appended.ok() ? Status() : Status(appended.error());
    }
    CO_RETURN_IF_ERROR(after);
  }
  co_return rounds;
}

Task<void> append_for_ever(wal::Log& log, std::size_t& count) {
  while (true) {
    auto appended = co_await append_text(log, 1, std::string(3000, 'd'));
    if (!appended.ok()) co_return;
    ++count;
  }
}

Task<Result<int>> fill_log(Env& env, wal::Log& log) {
  std::size_t count = 0;
  TaskGroup group(env.loop());
  for (int i = 0; i < 8; ++i) group.spawn(append_for_ever(log, count));
  int rounds = 0;
  Status status;
  for (; rounds < 10 && status.ok(); ++rounds) {
    const std::size_t before = count;
    Status slept = co_await sleep_for(env, seconds(1));
    if (!slept.ok()) status = slept;
    // The log is full, and eight appends wait.
    if (count == before || !log.congested()) status = Error(Code::internal, "not full");
    if (status.ok()) status = co_await make_space(log);
  }
  co_await group.stop();
  if (!status.ok()) co_return status.error();
  co_return rounds;
}
}  // namespace

TEST_CASE("if no segment can be created, a base record is still accepted, and truncating releases space") {
  Rig rig;
  auto body = [&rig](Env& env, wal::Log& log) { return fill_disk(rig, env, log); };
  auto rounds = rig.with_log<int>(body);
  std::string why = rounds.ok() ? std::string() : rounds.error().to_string();
  INFO(why);
  REQUIRE(rounds.ok());
  rig.machine.drive().clear_faults();
  auto kept = rig.reopen();
  REQUIRE(kept.ok());
  auto& records = (*kept)[1];
  REQUIRE_EQ(records.size(), 2);
  EXPECT_EQ(records[0].text, "base");
  EXPECT_EQ(records[1].text, "after");
}

TEST_CASE("at the maximum number of segments, a base record is written before all waiting data") {
  Rig rig;
  Options options = small_options();
  options.live_segments_max = 4;
  auto rounds = rig.with_log<int>(fill_log, options);
  std::string why = rounds.ok() ? std::string() : rounds.error().to_string();
  INFO(why);
  REQUIRE(rounds.ok());
}

namespace {
class Outcome final : public Completion {
 public:
  void finished(const Status& status) override { result = status; }
  std::string text;
  Record record;
  std::optional<Status> result;
};

// More than fits into the current and the next group, so that some batches wait for space.
Task<Result<int>> submit_many(Rig& rig, Env& env, wal::Log& log) {
  sim::DiskFault fault;
  fault.effect = sim::DiskEffect::no_space;
  fault.op = sim::DiskOp::write;
  fault.path = ".wal";
  rig.machine.drive().fail(fault);
  std::deque<Outcome> outcomes;
  for (int i = 0; i < 40; ++i) {
    Outcome& one = outcomes.emplace_back();
    one.text = std::to_string(i) + std::string(2000, 'x');
    one.record = record_of(one.text);
    CO_RETURN_IF_ERROR(log.submit(std::span<const Record>(&one.record, 1), one));
  }
  if (!log.congested()) co_return Error(Code::internal, "no batch waits for space");
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  int written = 0;
  bool refused = false;
  for (const Outcome& one : outcomes) {
    if (!one.result) co_return Error(Code::internal, "not told");
    if (one.result->ok() && refused) co_return Error(Code::internal, one.text.substr(0, 2) + " overtook another");
    written += one.result->ok();
    refused = refused || !one.result->ok();
  }
  if (!refused) co_return Error(Code::internal, "none was refused");
  co_return written;
}
}  // namespace

TEST_CASE("waiting records are not written before records that a full disk has refused") {
  Rig rig;
  auto body = [&rig](Env& env, wal::Log& log) { return submit_many(rig, env, log); };
  auto written = rig.with_log<int>(body);
  std::string why = written.ok() ? std::string() : written.error().to_string();
  INFO(why);
  REQUIRE(written.ok());
  auto kept = rig.reopen();
  REQUIRE(kept.ok());
  EXPECT_EQ((*kept)[1].size(), static_cast<std::size_t>(*written));
}

namespace {
Task<Result<std::uint64_t>> fill_until_refused(Env& env, wal::Log& log) {
  bool refused = false;
  for (int i = 0; i < 2000 && !refused; ++i) {
    auto appended = co_await append_text(log, 1, std::string(3000, 'd'));
    refused = appended.is(Code::no_space);
    if (!appended.ok() && !refused) co_return appended.error();
  }
  if (!refused) co_return Error(Code::internal, "the log has used up the disk");
  CO_ASSIGN_OR_RETURN(DiskSpace space, co_await env.disk().space("wal"));
  CO_RETURN_IF_ERROR(co_await make_space(log));
  Status after = Code::no_space;
  for (int i = 0; i < 3 && after.is(Code::no_space); ++i) {
    auto appended = co_await append_text(log, 1, "after");
    after = appended.ok() ? Status() : Status(appended.error());
  }
  CO_RETURN_IF_ERROR(after);
  co_return space.available;
}
}  // namespace

TEST_CASE("a log leaves the configured space free, and reuses its segments instead") {
  Rig rig;
  rig.machine.drive().set_capacity(2 * kMiB);
  Options options = small_options();
  options.disk_reserve = [] { return std::uint64_t(1 * kMiB); };
  auto left = rig.with_log<std::uint64_t>(fill_until_refused, options);
  std::string why = left.ok() ? std::string() : left.error().to_string();
  INFO(why);
  REQUIRE(left.ok());
  EXPECT_GE(*left, 1 * kMiB);
}

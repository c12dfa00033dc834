// Remains of a group that did not become durable must not be found by later starts.
#include "tests/sim/drive.h"
#include "tests/unit/test.h"
#include "tests/unit/wal/rig.h"

using namespace vnetfs;
using namespace vnetfs::wal;
using namespace vnetfs::wal::test;

namespace {
// Appends until less than two blocks are left in the segment. The last group is a note.
Task<Result<Lsn>> fill_segment(Env& env, wal::Log& log) {
  while (log.end().offset() < kSegmentBytesMin - 2 * kBlock) CO_RETURN_IF_ERROR(co_await append_text(log, 1, "filler"));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
  co_return log.end();
}

Task<Result<Lsn>> append_small(Env&, wal::Log& log) {
  CO_ASSIGN_OR_RETURN(auto appended, co_await append_text(log, 1, "small"));
  co_return appended.first;
}

Task<Result<Lsn>> append_large(Env&, wal::Log& log) {
  CO_ASSIGN_OR_RETURN(auto appended, co_await append_text(log, 1, std::string(9000, 'L')));
  co_return appended.first;
}

Task<Result<Lsn>> fail_then_append(Env& env, wal::Log& log) {
  auto failed = co_await append_text(log, 1, std::string(3000, 'F'));
  if (!failed.is(Code::no_space)) co_return Error(Code::internal, "the write did not fail");
  co_return co_await append_large(env, log);
}

std::size_t count_large(const Contents& contents) {
  std::size_t count = 0;
  for (const Kept& kept : contents.at(1)) count += kept.text.size() == 9000 ? 1 : 0;
  return count;
}
}  // namespace

TEST_CASE("a record acknowledged after a torn tail near the end of a segment survives the next start") {
  Rig rig;
  REQUIRE(rig.with_log<Lsn>(fill_segment).ok());
  auto torn = rig.with_log<Lsn>(append_small);
  REQUIRE(torn.ok());
  REQUIRE_EQ(torn->segment(), 1u);
  // Its first sector is on the disk, the end of its payload is not.
  REQUIRE(rig.machine.drive().flip_bit("wal/000000.wal", torn->offset() + kRecordHeaderBytes + 1, 3).ok());
  auto large = rig.with_log<Lsn>(append_large);
  REQUIRE(large.ok());
  REQUIRE_EQ(large->segment(), 2u);
  auto report = rig.inspect();
  REQUIRE(report.ok());
  INFO(to_text(*report));
  EXPECT(report->intact());
  EXPECT(!report->torn_tail.has_value());
  auto back = rig.reopen();
  REQUIRE(back.ok());
  EXPECT_EQ(count_large(*back), 1u);
}

TEST_CASE("a record acknowledged after a failed write near the end of a segment survives the next start") {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    Rig rig(seed);
    REQUIRE(rig.with_log<Lsn>(fill_segment).ok());
    auto next = [](Env& env, wal::Log& log) { return fail_then_append(env, log); };
    sim::DiskFault fault;
    fault.op = sim::DiskOp::write;
    fault.effect = sim::DiskEffect::no_space;
    fault.path = "000000.wal";
    fault.skip = 2;  // rewriting the last group, and the note of the start
    rig.machine.drive().fail(fault);
    auto large = rig.with_log<Lsn>(next);
    INFO("seed ", seed, large.ok() ? "" : large.error().to_string());
    REQUIRE(large.ok());
    auto report = rig.inspect();
    REQUIRE(report.ok());
    INFO(to_text(*report));
    EXPECT(report->intact());
    auto back = rig.reopen();
    REQUIRE(back.ok());
    EXPECT_EQ(count_large(*back), 1u);
  }
}

namespace {
// Appends again whenever it is refused, until the log is closed.
class RetryingAppend final : public Completion {
 public:
  explicit RetryingAppend(wal::Log& log) : log_(log) { record_.owner = 1; }
  Status submit() { return log_.submit(std::span<const Record>(&record_, 1), *this); }
  void finished(const Status&) override {
    ++refused;
    static_cast<void>(submit());
  }
  std::size_t refused = 0;

 private:
  wal::Log& log_;
  Record record_;
};

class SingleAppend final : public Completion {
 public:
  void finished(const Status& status) override { result = status; }
  std::optional<Status> result;
};

void refuse_space(Rig& rig, sim::DiskOp op, std::uint64_t skip) {
  sim::DiskFault fault;
  fault.effect = sim::DiskEffect::no_space;
  fault.op = op;
  fault.path = ".wal";
  fault.skip = skip;
  fault.count = 1'000'000'000;
  rig.machine.drive().fail(fault);
}

// Two blocks are left in the last segment. The first segment is free, but can only be reused after a note that the disk
// refuses.
Task<Status> refuse_note(Rig& rig, wal::Log& log) {
  CO_RETURN_IF_ERROR(co_await append_text(log, 2, "holds the first segment"));
  refuse_space(rig, sim::DiskOp::allocate, 0);
  std::vector<Lsn> places;
  Status taken;
  while (taken.ok()) {
    auto appended = co_await append_text(log, 1, "filler");
    if (appended.ok()) places.push_back(appended->first);
    if (!appended.ok()) taken = appended.error();
  }
  if (!taken.is(Code::no_space)) co_return taken;
  std::size_t last = places.size() - 10;
  while (log.end().offset() < kSegmentBytesMin - 3 * kBlock)
    CO_RETURN_IF_ERROR(co_await log.truncate(1, places[last++]));
  refuse_space(rig, sim::DiskOp::write, 1);
  co_return co_await log.truncate(2, log.end());
}

Task<Result<std::size_t>> wait_behind_note(Rig& rig, Env& env, wal::Log& log) {
  CO_RETURN_IF_ERROR(co_await refuse_note(rig, log));
  RetryingAppend data(log);
  CO_RETURN_IF_ERROR(data.submit());
  Record record;
  record.owner = 1;
  SingleAppend base;
  CO_RETURN_IF_ERROR(log.submit_from_reserve(std::span<const Record>(&record, 1), base));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
  if (!base.result) co_return Error(Code::internal, "the base record is never written");
  if (!base.result->is(Code::no_space))
    co_return Error(Code::internal, "the base record was not refused for lack of space");
  Status closed = co_await log.close();
  if (!closed.is(Code::no_space)) co_return Error(Code::internal, "closed without its last note");
  co_return data.refused;
}
}  // namespace

TEST_CASE("records that wait for a note that a full disk refuses are refused as well, even if more data arrives") {
  Rig rig;
  auto body = [&rig](Env& env, wal::Log& log) { return wait_behind_note(rig, env, log); };
  auto refused = rig.with_log<std::size_t>(body);
  std::string why = refused.ok() ? std::string() : refused.error().to_string();
  INFO(why);
  REQUIRE(refused.ok());
  EXPECT_GT(*refused, 10u);
}

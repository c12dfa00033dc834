// A file that cannot be read is not treated as missing.
#include "tests/sim/drive.h"
#include "tests/unit/test.h"
#include "tests/unit/wal/rig.h"

using namespace vnetfs;
using namespace vnetfs::wal;
using namespace vnetfs::wal::test;

namespace {
Task<Result<Contents>> write_some(Env&, wal::Log& log) {
  for (int i = 0; i < 30; ++i) CO_RETURN_IF_ERROR(co_await append_text(log, 1, std::string(3000, 'u')));
  co_return co_await contents(log);
}
}  // namespace

TEST_CASE("a log with an unreadable segment is neither replaced by a new one nor truncated") {
  for (const char* file : {"", "000000.wal", "000001.wal"}) {
    Rig rig;
    auto written = rig.with_log<Contents>(write_some);
    REQUIRE(written.ok());
    sim::DiskFault fault;
    fault.op = sim::DiskOp::read;
    fault.path = file;
    fault.count = 1'000'000;
    rig.machine.drive().fail(fault);
    INFO("file ", file);
    EXPECT(rig.reopen().is(Code::io_error));
    rig.machine.drive().clear_faults();
    auto back = rig.reopen();
    REQUIRE(back.ok());
    EXPECT(*back == *written);
  }
}

TEST_CASE("a spare slot with an unreadable start is abandoned when all segments are known to be elsewhere") {
  for (bool used_before : {false, true}) {
    CAPTURE(used_before);
    Rig rig;
    auto recycle = [](Env&, wal::Log& log) -> Task<Result<Contents>> {
      for (int i = 0; i < 60; ++i) CO_RETURN_IF_ERROR(co_await append_text(log, 1, std::string(3000, 'u')));
      CO_RETURN_IF_ERROR(co_await log.truncate(1, log.end()));
      CO_RETURN_IF_ERROR(co_await append_text(log, 2, "kept"));
      CO_RETURN_IF_ERROR(co_await log.close());
      co_return Contents();
    };
    auto grow = [](Env&, wal::Log& log) -> Task<Result<Contents>> {
      CO_RETURN_IF_ERROR(co_await append_text(log, 2, "kept"));
      CO_RETURN_IF_ERROR(co_await log.close());
      co_return Contents();
    };
    REQUIRE((used_before ? rig.with_log<Contents>(recycle) : rig.with_log<Contents>(grow)).ok());
    auto report = rig.inspect();
    REQUIRE(report.ok());
    REQUIRE(!report->spares.empty());
    for (const std::string& spare : report->spares) REQUIRE(rig.machine.drive().lose_block("wal/" + spare, 0).ok());
    for (int start = 0; start < 2; ++start) {
      auto kept = rig.reopen();
      CAPTURE(start);
      if (!kept.ok()) FAIL(kept.error().to_string());
      REQUIRE_EQ((*kept)[2].size(), 1);
    }
    // Without the note this is unknown.
    report = rig.inspect();
    REQUIRE(report.ok());
    REQUIRE(!report->spares.empty());
    for (const std::string& spare : report->spares) REQUIRE(rig.machine.drive().lose_block("wal/" + spare, 0).ok());
    REQUIRE(rig.machine.drive().flip_bit("wal/newest", 17, 1).ok());
    EXPECT(rig.reopen().is(Code::io_error));
  }
}

TEST_CASE("one unreadable block loses no record silently, and the log continues if that loss is accepted") {
  int refusals = 0;
  for (const char* file : {"wal/000000.wal", "wal/000001.wal", "wal/000002.wal", "wal/newest"}) {
    for (std::uint64_t offset = 0;; offset += kBlock) {
      INFO(std::string(file), " at ", offset);
      Rig rig;
      auto written = rig.with_log<Contents>(write_some);
      REQUIRE(written.ok());
      const auto bytes = rig.machine.drive().peek(file);
      if (!bytes.ok() || offset >= bytes->size()) break;
      REQUIRE(rig.machine.drive().lose_block(file, offset).ok());
      if (rig.reopen().is(Code::io_error)) {
        ++refusals;
        Options accepting = small_options();
        accepting.accept_unreadable_end = true;
        REQUIRE(rig.with_log<Contents>([](Env&, wal::Log& log) { return contents(log); }, accepting).ok());
      }
      REQUIRE(rig.with_log<Contents>(write_some).ok());
      auto back = rig.reopen();
      REQUIRE(back.ok());
      const std::size_t lost = 2 * (*written)[1].size() - (*back)[1].size();
      EXPECT(lost <= (rig.inspect()->losses.empty() ? 0 : 1));
    }
  }
  EXPECT(refusals > 0);
}

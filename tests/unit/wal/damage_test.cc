#include <algorithm>
#include <set>

#include "tests/sim/drive.h"
#include "tests/unit/test.h"
#include "tests/unit/wal/plain_or_encrypted.h"
#include "tests/unit/wal/rig.h"
#include "wal/format.h"

using namespace vnetfs;
using namespace vnetfs::wal;
using namespace vnetfs::wal::test;

namespace {

constexpr std::size_t kBatches = 60;

// Several owners, two segments, groups of several records; the last group is not confirmed by a later one.
struct Written {
  Rig rig;
  Contents contents;
  RecoveryReport report;

  explicit Written(std::uint64_t seed, bool encrypted = false) : rig(seed) {
    rig.use_key(encrypted);
    auto body = [](Env& env, wal::Log& log) -> Task<Result<Contents>> {
      for (std::size_t i = 0; i < kBatches; ++i) {
        TaskGroup group(env.loop());
        for (OwnerId owner = 1; owner <= 3; ++owner) group.spawn(one(log, owner + (i % 5), i));
        co_await group.join();
      }
      co_return co_await wal::test::contents(log);
    };
    auto made = rig.with_log<Contents>(body);
    REQUIRE(made.ok());
    contents = *made;
    auto inspected = rig.inspect();
    REQUIRE(inspected.ok());
    report = *inspected;
    REQUIRE(report.intact());
    REQUIRE(report.segments.size() > 1);
  }

  static Task<void> one(wal::Log& log, OwnerId owner, std::size_t i) {
    std::string text = "owner " + std::to_string(owner) + " says " + std::string(20 + i * 29 % 700, char('a' + i % 26));
    auto appended = co_await append_text(log, owner, std::move(text));
    CHECK(appended.ok());
  }

  const std::string& file_of(SegmentId id) const {
    for (const auto& segment : report.segments)
      if (segment.segment == id) return segment.file;
    FAIL("the segment does not exist");
    return report.segments.front().file;
  }
  void flip(Lsn at, unsigned bit) {
    REQUIRE(rig.machine.drive().flip_bit("wal/" + file_of(at.segment()), at.offset(), bit).ok());
  }
  Lsn last_group() const;
  // The owner of the record at this position; 0 if there is none.
  OwnerId owner_at(Lsn place) const {
    for (const auto& [owner, list] : contents)
      for (const Kept& kept : list)
        if (place >= kept.lsn &&
            place < Lsn(kept.lsn.value + record_bytes(seal_bytes(rig.cipher.get()) + kept.text.size())))
          return owner;
    return 0;
  }
};

// Found by reading the blocks of the last segment.
Lsn Written::last_group() const {
  const auto& segment = report.segments.back();
  auto bytes = rig.machine.drive().peek("wal/" + segment.file);
  REQUIRE(bytes.ok());
  Lsn last;
  for (std::size_t at = 0; at < segment.used;) {
    GroupHeader header;
    REQUIRE(decode_group_header(ByteView(*bytes).subspan(at), header) == HeaderState::valid);
    last = header.lsn();
    at += header.bytes();
  }
  return last;
}

std::set<OwnerId> hurt_owners(const RecoveryReport& report, bool certain) {
  std::set<OwnerId> owners;
  for (const OwnerLoss& hurt : report.losses)
    if (hurt.certain == certain) owners.insert(hurt.owner);
  return owners;
}

Task<Result<std::string>> flip_and_replay(Rig& rig, wal::Log& log) {
  CO_RETURN_IF_ERROR(co_await append_text(log, 1, "first"));
  CO_ASSIGN_OR_RETURN(auto second, co_await append_text(log, 1, "second"));
  CO_RETURN_IF_ERROR(co_await append_text(log, 1, "third"));
  std::uint64_t at = second.first.offset() + kRecordHeaderBytes + 3;
  CO_RETURN_IF_ERROR(rig.machine.drive().flip_bit("wal/000000.wal", at, 1));
  Collector collector;
  auto replayed = co_await log.replay(collector);
  co_return replayed.ok() ? "" : replayed.error().to_string();
}

std::vector<Lsn> places(const RecoveryReport& report, std::size_t step) {
  std::vector<Lsn> result;
  for (const auto& segment : report.segments)
    for (std::uint64_t at = 0; at < segment.used; at += step) result.push_back(Lsn(segment.segment, at));
  return result;
}
}  // namespace

TEST_CASE("a flipped bit is reported with its position and owner, unless it is in the last group") {
  Written log(3, plain_or_encrypted());
  const Lsn last = log.last_group();
  std::size_t torn = 0, in_records = 0, elsewhere = 0;
  unsigned bit = 0;
  for (Lsn place : places(log.report, 13)) {
    bit = (bit + 3) % 8;
    log.flip(place, bit);
    auto report = log.rig.inspect();
    log.flip(place, bit);
    INFO("place ", place.to_string());
    REQUIRE(report.ok());
    if (report->intact()) {
      REQUIRE(place >= last);
      REQUIRE(report->end == last);
      ++torn;
      continue;
    }
    bool named =
        std::any_of(report->damaged_ranges.begin(), report->damaged_ranges.end(), [place](const Damage& damage) {
          return damage.segment == place.segment() && place.offset() >= damage.offset &&
                 place.offset() < damage.offset + damage.length;
        });
    REQUIRE(named);
    OwnerId owner = log.owner_at(place);
    std::set<OwnerId> certain = hurt_owners(*report, true), doubtful = hurt_owners(*report, false);
    if (owner == 0) {
      REQUIRE(certain.empty());
      ++elsewhere;
    } else {
      REQUIRE((certain.contains(owner) || doubtful.contains(owner)));
      certain.erase(owner);
      REQUIRE(certain.empty());
      ++in_records;
    }
    REQUIRE(report->end == log.report.end);
  }
  EXPECT_GT(torn, 10);
  EXPECT_GT(in_records, 1000);
  EXPECT_GT(elsewhere, 1000);
}

TEST_CASE("after a clean close, damage to the last batch is detected too") {
  Rig rig;
  auto body = [](Env&, wal::Log& log) -> Task<Result<BatchPosition>> {
    auto appended = co_await append_text(log, 5, "the last record");
    CO_RETURN_IF_ERROR(co_await log.close());
    co_return appended;
  };
  auto appended = rig.with_log<BatchPosition>(body);
  REQUIRE(appended.ok());
  REQUIRE(rig.machine.drive().flip_bit("wal/000000.wal", appended->first.offset() + kRecordHeaderBytes + 2, 0).ok());
  auto report = rig.inspect();
  REQUIRE(report.ok());
  REQUIRE_EQ(report->damaged_ranges.size(), 1u);
  REQUIRE_EQ(report->losses.size(), 1u);
  EXPECT_EQ(report->losses[0].owner, 5u);
  EXPECT(report->losses[0].certain);
}

TEST_CASE("a damaged log serves all other owners, continues, and reports the damage until the records are truncated") {
  const bool encrypted = plain_or_encrypted();
  std::vector<Lsn> all = places(Written(4, encrypted).report, 1501);
  std::size_t hurt_logs = 0;
  for (Lsn place : all) {
    Written log(4, encrypted);
    if (place >= log.last_group()) continue;
    log.flip(place, 5);
    INFO("place ", place.to_string());
    auto before = log.rig.inspect();
    REQUIRE(before.ok());
    std::set<OwnerId> hurt = hurt_owners(*before, true);
    auto use = [](Env&, wal::Log& damaged) -> Task<Result<Contents>> {
      auto found = co_await contents(damaged);
      for (OwnerId owner = 1; owner <= 8; ++owner) {
        CO_RETURN_IF_ERROR(co_await append_text(damaged, owner, "more"));
      }
      co_return found;
    };
    auto found = log.rig.with_log<Contents>(use);
    REQUIRE(found.ok());
    for (const auto& [owner, list] : log.contents) {
      INFO("owner ", owner, "\n", to_text(*before));
      if (hurt.contains(owner) || hurt_owners(*before, false).contains(owner)) continue;
      REQUIRE((*found)[owner] == list);
    }
    auto after = log.rig.inspect();
    REQUIRE(after.ok());
    REQUIRE(!after->intact());
    // A later record proves that nothing before it is missing, so possible damage is ruled out and losses are certain.
    for (OwnerId owner : hurt_owners(*after, true))
      REQUIRE((hurt.contains(owner) || hurt_owners(*before, false).contains(owner)));
    for (OwnerId owner : hurt) REQUIRE(hurt_owners(*after, true).contains(owner));
    if (!hurt.empty()) ++hurt_logs;

    auto truncate = [](Env&, wal::Log& damaged) -> Task<Result<bool>> {
      for (OwnerId owner = 1; owner <= 8; ++owner) CO_RETURN_IF_ERROR(co_await damaged.truncate(owner, damaged.end()));
      co_return true;
    };
    REQUIRE(log.rig.with_log<bool>(truncate).ok());
    after = log.rig.inspect();
    REQUIRE(after.ok());
    REQUIRE(after->losses.empty());
  }
  EXPECT_GT(hurt_logs, 10);
}

TEST_CASE("missing and truncated segments are reported") {
  Written log(6);
  auto remove = [](Env& env) -> Task<Status> { return env.disk().remove("wal/000000.wal"); };
  REQUIRE(log.rig.world.run(log.rig.machine, remove).ok());
  auto report = log.rig.inspect();
  REQUIRE(report.ok());
  REQUIRE(!report->intact());
  EXPECT_EQ(report->damaged_ranges.front().segment, log.report.segments.front().segment);
  EXPECT(!report->losses.empty());

  Written cut(6);
  auto shorten = [](Env& env) -> Task<Status> {
    CO_ASSIGN_OR_RETURN(auto file, co_await env.disk().open("wal/000000.wal", OpenOptions()));
    co_return co_await file->truncate(32768);
  };
  REQUIRE(cut.rig.world.run(cut.rig.machine, shorten).ok());
  report = cut.rig.inspect();
  REQUIRE(report.ok());
  REQUIRE(!report->intact());
  EXPECT_GE(report->damaged_ranges.front().offset, 16384u);
  EXPECT(!hurt_owners(*report, true).empty());
}

TEST_CASE("a directory with unknown content is refused, not used as a new log") {
  Rig rig;
  auto garbage = [](Env& env) -> Task<Status> {
    CO_RETURN_IF_ERROR(co_await env.disk().make_directories("wal"));
    OpenOptions how;
    how.create = true;
    CO_ASSIGN_OR_RETURN(auto file, co_await env.disk().open("wal/000000.wal", how));
    ByteVector noise(65536, 0xA5);
    ByteView piece = noise;
    std::span<const ByteView> pieces(&piece, 1);
    co_return co_await file->write_at(0, pieces);
  };
  REQUIRE(rig.world.run(rig.machine, garbage).ok());
  EXPECT(rig.reopen().is(Code::damaged));
}

TEST_CASE("a log with a truncated segment returns the other records") {
  Written cut(6);
  auto shorten = [](Env& env) -> Task<Status> {
    CO_ASSIGN_OR_RETURN(auto file, co_await env.disk().open("wal/000000.wal", OpenOptions()));
    co_return co_await file->truncate(32768);
  };
  REQUIRE(cut.rig.world.run(cut.rig.machine, shorten).ok());
  auto found = cut.rig.reopen();
  REQUIRE(found.ok());
  EXPECT_GT((*found)[3].size(), 10u);
  EXPECT_LT((*found)[3].size(), cut.contents[3].size());
}

TEST_CASE("a bit that flips after the start is detected when records are read again") {
  Rig rig;
  auto body = [&rig](Env&, wal::Log& log) { return flip_and_replay(rig, log); };
  auto replayed = rig.with_log<std::string>(body);
  REQUIRE(replayed.ok());
  EXPECT(replayed->contains("damaged"));
}

TEST_CASE("a bit that flips once during a read changes nothing") {
  Rig rig(9);
  auto fill = [](Env&, wal::Log& log) -> Task<Result<int>> {
    for (int i = 0; i < 40; ++i) CO_RETURN_IF_ERROR(co_await append_text(log, 1, std::string(1000, 'q')));
    co_return 0;
  };
  REQUIRE(rig.with_log<int>(fill).ok());
  rig.machine.drive().options().read_flips = 0.2;
  int whole = 0;
  for (int i = 0; i < 40; ++i) {
    auto report = rig.inspect();
    if (report.ok() && report->intact() && report->last_sequence >= 41) ++whole;
  }
  EXPECT_GT(whole, 25);
}

TEST_CASE("every start reports only damage that no earlier start has reported") {
  Written log(7);
  auto new_damage = [&log] {
    auto body = [](Env&, wal::Log& opened) -> Task<Result<std::size_t>> {
      co_return opened.recovery().new_damage.size();
    };
    auto count = log.rig.with_log<std::size_t>(body);
    REQUIRE(count.ok());
    return *count;
  };
  EXPECT_EQ(new_damage(), 0);
  const std::vector<Kept>& kept = log.contents.begin()->second;
  REQUIRE(kept.size() > 4);
  log.flip(Lsn(kept[1].lsn.value + kRecordHeaderBytes + 3), 2);
  EXPECT_EQ(new_damage(), 1);
  EXPECT_EQ(new_damage(), 0);
  log.flip(Lsn(kept[3].lsn.value + kRecordHeaderBytes + 3), 2);
  EXPECT_EQ(new_damage(), 1);
  EXPECT_EQ(new_damage(), 0);
  EXPECT_EQ(log.rig.inspect()->damaged_ranges.size(), 2);
}

TEST_CASE("a copy of a segment, or a segment of another log, is refused by name and nothing is lost") {
  Written log(1), other(2);
  const std::string path = "wal/000099.wal";
  for (Written* source : {&log, &other}) {
    const ByteVector bytes = *source->rig.machine.drive().peek("wal/" + source->file_of(1));
    REQUIRE(log.rig.world.run(log.rig.machine, [&](Env& env) { return replace_file(env.disk(), path, bytes); }).ok());
    auto refused = log.rig.reopen();
    REQUIRE(refused.is(Code::damaged));
    EXPECT(refused.error().message().contains("000099.wal"));
    EXPECT(refused.error().message().contains(source == &log ? "both claim" : "different logs"));
  }
  REQUIRE(log.rig.world.run(log.rig.machine, [&](Env& env) { return env.disk().remove(path); }).ok());
  EXPECT(*log.rig.reopen() == log.contents);
}

TEST_CASE("after a confirmation, the loss of the last records is no torn write, and concerns only their owner") {
  Rig rig;
  auto body = [](Env&, wal::Log& log) -> Task<Result<BatchPosition>> {
    CO_RETURN_IF_ERROR(co_await append_text(log, 1, "earlier"));
    CO_ASSIGN_OR_RETURN(const BatchPosition last, co_await append_text(log, 2, "last"));
    log.confirm();
    CO_RETURN_IF_ERROR(co_await log.close());
    co_return last;
  };
  const Lsn last = rig.with_log<BatchPosition>(body).value().first;
  REQUIRE(rig.machine.drive().lose_block("wal/" + rig.inspect()->segments.back().file, last.offset()).ok());
  const RecoveryReport report = rig.inspect().value();
  REQUIRE_EQ(report.losses.size(), 1);
  EXPECT_EQ(report.losses.front().owner, 2);
  EXPECT(report.losses_complete);
}

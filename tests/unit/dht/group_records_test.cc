// How the log records of a group are interpreted at a start.
#include "dht/groups/records.h"

#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::dht;
using namespace vnetfs::dht::groups;

namespace {
constexpr GroupId kRecorded = 7;

class ReplayedLog {
 public:
  void write(const groups::Batch& batch) {
    for (const wal::Record& record : batch.records()) {
      wal::StoredRecord stored;
      stored.owner = record.owner;
      stored.kind = record.kind;
      stored.lsn = wal::Lsn(1, ++place_ * 64);
      ByteVector payload = to_vector(record.prefix);
      payload.insert(payload.end(), record.payload.begin(), record.payload.end());
      stored.payload = payload;
      REQUIRE(reader_.record(stored).ok());
    }
  }
  ReplicaImage& image() { return reader_.images()[kRecorded]; }

 private:
  ReplicaImageReader reader_;
  std::uint32_t place_ = 0;
};

raft::HardState hard_state(raft::Term term, std::uint64_t voted_for) {
  raft::HardState state;
  state.term = term;
  if (voted_for == 0) return state;
  state.vote.emplace();
  state.vote->generation = voted_for;
  return state;
}

raft::Entry entry(raft::Term term, Index index) {
  raft::Entry one;
  one.term = term;
  one.index = index;
  one.kind = raft::EntryKind::command;
  return one;
}

Base base_at(raft::Term term, Index index) {
  Base base;
  base.self.generation = 1;
  base.hard_state = hard_state(term, 5);
  base.index = index;
  base.term = term;
  return base;
}
}  // namespace

TEST_CASE("a snapshot's base record supersedes older terms, votes and entries") {
  groups::Batch base(kRecorded), overtaken(kRecorded), later(kRecorded);
  base.add(base_at(6, 10));
  overtaken.add(hard_state(5, 4));
  overtaken.add(entry(5, 9));
  overtaken.add(hard_state(6, 0));
  overtaken.add(entry(6, 10));
  overtaken.add(entry(6, 11));
  later.add(hard_state(7, 3));
  ReplayedLog log;
  log.write(base);
  log.write(overtaken);
  EXPECT_EQ(log.image().damage, "");
  EXPECT(log.image().hard_state == hard_state(6, 5));
  REQUIRE_EQ(log.image().entries.size(), 1);
  EXPECT_EQ(log.image().entries.front().index, 11);
  log.write(later);
  EXPECT(log.image().hard_state == hard_state(7, 3));
}

TEST_CASE("a replica that was created again does not use the votes of its predecessor") {
  groups::Batch old(kRecorded), fresh(kRecorded);
  old.add(base_at(6, 10));
  Base base;
  base.self.generation = 2;
  base.discard = true;
  fresh.add(base);
  ReplayedLog log;
  log.write(old);
  log.write(fresh);
  EXPECT(log.image().hard_state == hard_state(0, 0));
}

TEST_CASE("a base record is not damage if the log was truncated behind the entries that followed it") {
  groups::Batch batch(kRecorded);
  batch.add(entry(6, 13));
  batch.add(base_at(6, 10));
  batch.add(entry(6, 14));
  batch.add(base_at(6, 12));
  ReplayedLog log;
  log.write(batch);
  EXPECT_EQ(log.image().damage, "");
  EXPECT_EQ(log.image().entries.size(), 2);
}

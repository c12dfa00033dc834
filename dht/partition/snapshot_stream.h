// A partition as a sequence of pieces for another replica: everything, or only the changes since a version.
// Format: docs/formats/partition-state.md.
#pragma once

#include <memory>
#include <optional>

#include "dht/groups/state_machine.h"
#include "dht/partition/partition.h"
#include "dht/tables/table_writer.h"

namespace vnetfs::dht {

struct SnapshotHead {
  Version after = 0;  // records up to this version are left out
  Version complete_after = 0;
  RecordTotals totals;
  ByteVector state;  // Partition::encode_head()
  VORTEX_FIELDS(after, complete_after, totals, state)
};

// Does not need the partition after its creation.
class SnapshotEncoder final : public groups::SnapshotSource {
 public:
  SnapshotEncoder(Env& env, const Partition& state);
  // Leaves out the versions up to `settled`, if it still has the tombstones of all later deletions.
  Task<Result<ByteVector>> next_piece(groups::Index settled) override;

 private:
  void begin(Version settled);

  Env& env_;
  SnapshotHead begun_;
  RecordView view_;
  Positions positions_;
  ByteVector head_;  // empty before the first piece
  std::size_t head_sent_ = 0;
  std::unique_ptr<RecordCursor> cursor_;  // null after the last piece
  std::uint64_t records_ = 0;
};

// Writes the records of a snapshot to a table. Errors are `damaged` if the input is invalid.
class SnapshotDecoder {
 public:
  explicit SnapshotDecoder(ReplicaFiles& files) : writer_(files) {}
  Task<Status> add_piece(ByteVector piece);

  struct Received {
    SnapshotHead head;
    TablePtr table;  // null without records
  };
  Task<Result<Received>> finish();

 private:
  Status add_records(ByteView stored);

  ByteVector head_;
  TableWriter writer_;
  SortKey last_key_;
  Version last_version_ = 0;
  std::uint64_t records_ = 0;
  bool ended_ = false;
};

}  // namespace vnetfs::dht

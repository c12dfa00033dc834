// The log records of Raft groups, and how they are read at a start. Each group is an owner in the log, with the number
// group + 1.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "dht/raft/raft.h"
#include "wal/log.h"

namespace vnetfs::dht::groups {

using raft::GroupId;
using raft::Index;

enum class RecordKind : std::uint16_t {
  hard_state = 1,
  entry = 2,  // term (8), index (8), kind (1), then the command
  cut = 3,    // index (8): all entries from there on are void
  base = 4,
  lost = 5,
};

// The base record: a replica's checkpoint, after which its log continues.
struct Base {
  std::uint32_t group_epoch = 0;
  raft::Replica self;
  raft::HardState hard_state;
  Index index = 0;  // the last entry in the checkpoint
  raft::Term term = 0;
  raft::Configuration configuration;  // as of that entry
  std::uint64_t instance = 0;         // the directory of the state machine
  std::uint64_t checkpoint = 0;       // the file in it; 0: the state is empty
  bool discard = false;               // entries written before this record are void, not only those up to index
  VORTEX_FIELDS(group_epoch, self, hard_state, index, term, configuration, instance, checkpoint, discard)
};

// A replica with damaged or outdated data, as recorded in the log. This may be the only record that remains of it, if
// the log needs the space of the others.
struct DamagedReplica {
  std::uint32_t group_epoch = 0;
  raft::Replica self;
  std::string why;
  VORTEX_FIELDS(group_epoch, self, why)
};

// What can be read of the log of a damaged replica.
struct LogRemains {
  std::optional<Base> base;
  std::vector<raft::Entry> entries;  // ascending, perhaps with gaps
  bool end_uncertain = false;        // later entries may be lost
  bool state_loads = false;          // the checkpoint of the base is intact, and has all its files
  VORTEX_FIELDS(base, entries, end_uncertain, state_loads)
};

constexpr wal::OwnerId owner_of(GroupId group) { return wal::OwnerId(group) + 1; }

// The log positions of batches of entries. Shows where the log can be truncated when a checkpoint contains all entries
// up to an index.
class EntryPositions {
 public:
  void wrote(Index first, Index last, wal::Lsn at);
  void cut(Index from);
  void forget_to(Index index);
  void clear() { batches_.clear(); }
  // A position not after that of the first entry after `index`; none if there is no such entry.
  std::optional<wal::Lsn> behind(Index index) const;

 private:
  struct Batch {
    Index last = 0;
    wal::Lsn at;
  };
  std::deque<Batch> batches_;  // by last, ascending
};

// A replica as read from the log.
struct ReplicaImage {
  std::optional<Base> base;
  wal::Lsn base_position;
  raft::HardState hard_state;
  std::deque<raft::Entry> entries;  // without gaps unless it is damaged; after the base, if there is one
  EntryPositions positions;
  std::string damage;  // why the replica cannot be used; empty if it is intact
  std::optional<DamagedReplica> lost;
  wal::Lsn last_entry_position;
  bool end_uncertain = false;  // records behind the last entry are lost
};

// Reads the images of all groups from the log.
class ReplicaImageReader final : public wal::ReplayHandler {
 public:
  Status record(const wal::StoredRecord& record) override;
  std::map<GroupId, ReplicaImage>& images() { return images_; }

 private:
  std::map<GroupId, ReplicaImage> images_;
};

// Records of one group that are written as one batch. The batch owns their content, since a busy log accepts it later.
class Batch {
 public:
  explicit Batch(GroupId group) : owner_(owner_of(group)) {}
  void add(const raft::HardState& hard_state) { add(RecordKind::hard_state, encode(hard_state)); }
  void add(const raft::Entry& entry);
  void add_cut(Index from) { add(RecordKind::cut, encode(from)); }
  void add(const Base& base) { add(RecordKind::base, encode(base)); }
  void add(const DamagedReplica& lost) { add(RecordKind::lost, encode(lost)); }

  static std::size_t cost(const raft::Entry& entry);
  bool empty() const { return records_.empty(); }
  std::size_t bytes() const { return bytes_; }
  // Valid until the batch is moved or changed.
  std::vector<wal::Record> records() const;

 private:
  // `bytes`, then `content`.
  struct Item {
    RecordKind kind;
    ByteVector bytes;
    raft::Content content;
  };
  void add(RecordKind kind, ByteVector bytes, raft::Content content = raft::Content());
  const wal::OwnerId owner_;
  std::vector<Item> records_;
  std::size_t bytes_ = 0;
};

// Writes a single record. Durable on return.
template <class Record>
Task<Result<wal::BatchPosition>> append_record(wal::Log& log, GroupId group, Record record) {
  Batch batch(group);
  batch.add(record);
  const std::vector<wal::Record> records = batch.records();
  co_return co_await log.append(records);
}

}  // namespace vnetfs::dht::groups

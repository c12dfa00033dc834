// Serializes the state of a partition for checkpoints and snapshots: the tables, all records in order, those that are
// kept for epochs, and the record count. Format: docs/formats/partition-state.md.
#pragma once

#include <cstdint>

#include "dht/partition/partition.h"
#include "dht/partition/value_files.h"

namespace vnetfs::dht {

// The second format is used by partitions that have had an epoch.
inline constexpr std::uint32_t kStateFormat = 1, kStateFormatWithEpochs = 2;

void write_tables(const ByteVector& tables, ByteVector& out);
void write_epochs(const SnapshotEpochs& epochs, ByteVector& out);
// The following records are those of Partition::all_records()[map].
void write_next_map(std::size_t map, ByteVector& out);
void write_record(const KeyView& key, Version version, ByteView value, bool in_file, ByteVector& out);
void write_end(std::uint64_t records, ByteVector& out);

// Restores the state from a byte stream that may be divided anywhere.
class StateReader {
 public:
  explicit StateReader(Partition& partition) : partition_(partition) {}
  // A record with a large value, which the caller stores in a file and then restores.
  struct LargeRecord {
    Key key;
    Version version = 0;
    ByteVector value;
    std::size_t map = 0;  // as for Partition::restore_record()
  };

  // Values larger than `in_memory_max` are held back for take_large(). `damaged` if the input is invalid.
  Status feed(ByteView bytes, std::size_t in_memory_max);
  std::vector<LargeRecord> take_large() { return std::move(large_); }
  // Checks that the state is complete.
  Status finish();

 private:
  Status take_item(ByteView item, std::size_t in_memory_max);
  Status take_tables();
  Status take_record(ByteView item, std::size_t in_memory_max);
  Status take_epochs(ByteView content);
  Status take_next_map(ByteView content);

  Partition& partition_;
  ByteVector rest_;  // the beginning of an incomplete item
  ByteVector tables_;
  std::vector<LargeRecord> large_;
  std::uint64_t records_ = 0;
  std::size_t map_ = 0;
  std::optional<Key> last_;  // in this map
  bool tables_taken_ = false;
  bool ended_ = false;
};

}  // namespace vnetfs::dht

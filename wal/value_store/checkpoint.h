// Index checkpoints: a restart reads the newest one, and only those records that follow it.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/env.h"
#include "wal/value_store/catalog.h"

namespace vnetfs::wal::values {

struct CheckpointHead {
  std::uint32_t version = kStoreVersion;
  std::uint32_t number = 0;  // as in the file name
  StoreId store{};
  std::uint64_t epoch = 0;
  std::uint32_t next_segment = 1;
  VORTEX_FIELDS(version, number, store, epoch, next_segment)
};

struct CheckpointTombstones {
  std::uint32_t first_holder = 0, second_holder = 0, records = 0;
  VORTEX_FIELDS(first_holder, second_holder, records)
};

// Describes a segment. Index entries refer to it by ordinal.
struct CheckpointSegment {
  std::uint32_t number = 0, ordinal = 0;
  std::uint64_t epoch = 0;
  std::uint64_t end = 0;
  std::uint8_t flags = 0;
  std::vector<std::uint32_t> copied_from;
  std::vector<Gap> gaps;
  std::vector<CheckpointTombstones> tombstones;
  VORTEX_FIELDS(number, ordinal, epoch, end, flags, copied_from, gaps, tombstones)

  static constexpr std::uint8_t kSealed = 1, kPinned = 2;
  bool sealed() const { return (flags & kSealed) != 0; }
  bool pinned() const { return (flags & kPinned) != 0; }
};

struct CheckpointTouch {
  Id id;
  std::uint64_t number = 0;
  std::uint32_t ordinal = 0;
  std::uint64_t location = 0;  // of the value, as in its entry
  VORTEX_FIELDS(id, number, ordinal, location)
};

struct CheckpointEnd {
  std::uint64_t entries = 0, touches = 0, segments = 0;
  VORTEX_FIELDS(entries, touches, segments)
};

// Writes the catalog to `file` while it may change; the caller must hold its ordinals. The checkpoint records the end
// of each segment first, so that later records are found by reading on from there. All records must be synced before
// the file gets its final name.
Task<Status> write_checkpoint(File& file, const CheckpointHead& head, const Catalog& catalog,
                              const Cipher* cipher = nullptr);

class CheckpointVisitor {
 public:
  virtual ~CheckpointVisitor() = default;
  // Any error rejects the whole checkpoint.
  virtual Status head(const CheckpointHead&) { return Status(); }
  virtual Status segment(const CheckpointSegment&) { return Status(); }
  virtual Status entries(std::span<const ValueIndex::Entry>) { return Status(); }
  virtual Status touch(const CheckpointTouch&) { return Status(); }
};
// Reads a complete checkpoint. Returns `damaged`, with details, if it is damaged or incomplete, and `bad_config`
// for the wrong cipher.
Task<Status> read_checkpoint(File& file, CheckpointVisitor& visitor, const Cipher* cipher = nullptr);

inline constexpr std::size_t kBlockHeaderBytes = 32;
inline constexpr std::size_t kBlockBytesMax = 8 * kMiB;

}  // namespace vnetfs::wal::values

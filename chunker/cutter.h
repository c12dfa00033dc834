// Finds the boundaries of chunks in a stream.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "chunker/policy.h"

namespace vnetfs::chunker {

// Splits a stream into chunks of fixed size, or by content with FastCDC (see docs/formats/chunks.md). Keeps no data.
// The boundaries depend on the stream alone, not on how it is divided into calls.
class Cutter {
 public:
  // The policy must be valid.
  explicit Cutter(const CutPolicy& policy);

  // Scans the next bytes. If the current chunk ends within them, returns how many bytes belong to it; the rest must be
  // passed again. Otherwise returns nothing.
  std::optional<std::size_t> scan(ByteView next);

  // Size of the current chunk so far.
  std::size_t pending() const { return pending_; }
  // Maximum size of a chunk.
  std::size_t chunk_max() const { return end_; }

 private:
  // Skips up to position `until` of the chunk. Returns whether it was reached.
  bool advance(ByteView next, std::size_t& used, std::size_t until);
  bool search(ByteView next, std::size_t& used, std::size_t until, std::uint64_t mask);

  bool by_content_;
  // Positions in the chunk where hashing begins, where boundaries are allowed, where the condition is relaxed, and
  // where the chunk ends at the latest.
  std::size_t hash_from_ = 0, test_from_ = 0, relax_from_ = 0, end_ = 0;
  std::uint64_t strict_mask_ = 0, relaxed_mask_ = 0;
  std::size_t pending_ = 0;
  std::uint64_t fingerprint_ = 0;
};

}  // namespace vnetfs::chunker

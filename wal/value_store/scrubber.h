// Scrubbing: reads all live values and verifies their checksums.
#pragma once

#include <cstdint>
#include <functional>

#include "wal/value_store/core.h"

namespace vnetfs::wal::values {

// The progress of a scrub, from which a later one can continue.
struct ScrubPosition {
  std::uint32_t segment = 0;
  std::uint64_t offset = 0;
  VORTEX_FIELDS(segment, offset)
};

struct ScrubOptions {
  ScrubPosition from;
  double bytes_per_second = 0;   // 0: unlimited
  double speedup_when_idle = 1;  // while no client uses the store
  // Reports progress, on the loop thread.
  std::function<void(ScrubPosition)> on_position;
  // Returns whether a value matches its id. Called on the pool for every value with valid checksums. A value that does
  // not match is quarantined.
  std::function<bool(const Id&, std::uint16_t form, ByteView value)> matches_id;
  // Checks a value that matches its id against data elsewhere, and returns how much damage that has found. After an
  // error the scrub goes on.
  std::function<Task<Result<std::size_t>>(Id, std::uint16_t form)> cross_check;

  ScrubOptions() {}
};

struct ScrubReport {
  std::uint64_t segments = 0, bytes = 0, values = 0, damaged = 0;
  std::uint64_t failed_cross_checks = 0;
};

// Returns when all segments have been read, or `cancelled`.
Task<Result<ScrubReport>> scrub(StoreCore& core, ScrubOptions options);

}  // namespace vnetfs::wal::values

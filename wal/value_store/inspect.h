// Read-only inspection of a value store, for `vortex chunks inspect DIR`.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/env.h"
#include "wal/value_store/format.h"
#include "wal/value_store/options.h"

namespace vnetfs::wal::values {

struct SegmentInspection {
  std::uint32_t number = 0;
  std::uint64_t epoch = 0;
  std::uint64_t bytes = 0;
  std::uint64_t values = 0, touches = 0, tombstones = 0, quarantines = 0;
  std::uint64_t value_bytes = 0;
  std::uint64_t live_values = 0, live_bytes = 0;
};

struct ValueInspection {
  Id id;
  std::uint64_t number = 0;  // CopyNumber::packed()
  std::uint32_t length = 0;
  std::uint16_t form = 0;
  std::uint32_t segment = 0;
  std::uint64_t offset = 0;
};

struct StoreInspection {
  std::string directory;
  std::string store;  // the store id
  std::uint64_t epoch = 0;
  std::uint32_t version = 0;
  std::vector<SegmentInspection> segments;
  std::vector<ValueInspection> values;  // live values, sorted by id; derived from the records, not from the index
  std::uint32_t index_number = 0;
  std::uint64_t index_entries = 0;
  std::uint64_t quarantined_files = 0;
  std::vector<Damage> findings;  // damaged records and unreadable regions
};

// Returns `not_found` if the directory is no value store, and `bad_config` for the wrong cipher.
// Damage is part of the result.
Task<Result<StoreInspection>> inspect(Env& env, std::string directory, const Cipher* cipher = nullptr);
// Human-readable text: a table of segments, totals, and all damage.
std::string to_text(const StoreInspection& inspection);

}  // namespace vnetfs::wal::values

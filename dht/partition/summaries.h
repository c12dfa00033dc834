// Records that a partition derives from others as it applies commands, so that totals need not be counted. They change
// in the same step as their sources, and are read like any record.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <vector>

#include "dht/tables/packed_record.h"

namespace vnetfs::dht {

// Derived records are in this section and those above it. Batches do not write there.
inline constexpr Section kDerivedSection = 14;

// The value of a total. Additions wrap around; a total of zeros has no record.
struct Sums {
  std::array<std::uint64_t, 3> of{};
  bool operator==(const Sums&) const = default;
};
// Zeros if the value is not that of a total.
Sums sums_in(ByteView value);

struct Addend {
  Key total;  // it is kept in the partition of the record
  Sums adds;
  bool operator==(const Addend&) const = default;
};

// What one record contributes.
struct Summary {
  std::vector<Addend> addends;
  // If not 0, there is a note with the partition key of the record, and its name behind this byte.
  std::uint8_t note_kind = 0;
  ByteVector note;
};

// Both functions must be pure, and equal on all replicas: they are part of the format.
struct Summarizer {
  bool (*covers)(ByteView name) = nullptr;
  Summary (*summarize)(const KeyView& key, ByteView value) = nullptr;

  bool applies_to(ByteView name) const { return covers && name.size() < kRecordNameMax && covers(name); }
};

// The change of a note, or of a total.
struct DerivedChange {
  Key key;
  std::optional<ByteVector> note;
  std::optional<Sums> added;

  // `old`: the present record, or null. Returns nothing if there is to be none.
  std::optional<ByteVector> value_after(const PackedRecord* old) const;
};

// Adds what follows from a write, with one change for each key. `replaced` has its value, or is null.
void derive(const Summarizer& summarizer, const Write& write, const PackedRecord* replaced,
            std::vector<DerivedChange>& changes);

}  // namespace vnetfs::dht

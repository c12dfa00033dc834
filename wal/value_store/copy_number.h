// Identifies one copy of a value on one node: the boot epoch in which it was written, and a sequence number.
#pragma once

#include <compare>
#include <cstdint>

#include "base/codec.h"

namespace vnetfs::wal::values {

struct CopyNumber {
  static constexpr int kSequenceBits = 40;
  static constexpr std::uint64_t kSequenceMax = (std::uint64_t(1) << kSequenceBits) - 1;
  static constexpr std::uint64_t kEpochMax = (std::uint64_t(1) << (64 - kSequenceBits)) - 1;

  std::uint64_t epoch = 0;     // increases with every start
  std::uint64_t sequence = 0;  // from 1 in each epoch

  CopyNumber() = default;
  CopyNumber(std::uint64_t e, std::uint64_t s) : epoch(e), sequence(s) {}
  // Packed into one number with the same order, as in records on disk.
  static CopyNumber unpack(std::uint64_t packed) { return CopyNumber(packed >> kSequenceBits, packed & kSequenceMax); }
  bool valid() const { return epoch <= kEpochMax && sequence <= kSequenceMax; }
  std::uint64_t packed() const {
    CHECK(valid());
    return epoch << kSequenceBits | sequence;
  }
  auto operator<=>(const CopyNumber&) const = default;

  VORTEX_FIELDS(epoch, sequence)
};

}  // namespace vnetfs::wal::values

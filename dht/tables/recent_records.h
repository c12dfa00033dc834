// The results of the latest look-ups in a tree, including the absence of records. Each request reads the headers and
// totals of its directories again, and a look-up in the tables costs twenty times as much as one here.
#pragma once

#include <array>
#include <cstdint>
#include <memory>

#include "dht/tables/packed_record.h"

namespace vnetfs::dht {

// A set-associative cache. Needs no memory until it is used.
class RecentRecords {
 public:
  // Null if the key is not known; otherwise its record, which is null if there is none.
  const PackedRecordPtr* find(ByteView sort_key);
  // For a key that is not known. May do nothing.
  void add(ByteView sort_key, PackedRecordPtr record);
  // Must be called for each new record or tombstone.
  void note_change(const PackedRecordPtr& record);
  void clear() { sets_.reset(); }

 private:
  static constexpr std::size_t kSets = 16, kSlotsInSet = 4, kKeyBytesMax = 79;
  struct Slot {
    PackedRecordPtr record;
    std::uint64_t used = 0;  // the value of `uses_` then
    std::uint8_t key_size = 0;
    std::array<std::uint8_t, kKeyBytesMax> key;
  };
  using Set = std::array<Slot, kSlotsInSet>;

  Set& set_for(ByteView sort_key);
  Slot* find_slot(ByteView sort_key);

  std::unique_ptr<Set[]> sets_;
  std::uint64_t uses_ = 0;
};

}  // namespace vnetfs::dht

// Ranges of keys in which readers have found only tombstones. Without them, a queue or a directory that is being
// emptied would pass all its tombstones for each look at its first record.
#pragma once

#include <cstdint>
#include <vector>

#include "dht/tables/packed_record.h"

namespace vnetfs::dht {

// All keys are sort keys. Those of one gap have one section and one partition key.
class Gaps {
 public:
  // No present record lies in [from, end).
  void add(ByteView from, ByteView end) {
    std::erase_if(gaps_, [from](const Gap& gap) { return equal(gap.from, from); });
    gaps_.insert(gaps_.begin(), Gap{to_vector(from), to_vector(end)});
    if (gaps_.size() > kGapsMax) gaps_.pop_back();
  }
  // The first key from this one on that may have a present record. Valid until the next change.
  ByteView skip(ByteView key) const {
    for (const Gap& gap : gaps_)
      if (gap.contains(key)) return gap.end;
    return key;
  }
  void note_change(const PackedRecord& record) {
    ++changes_;
    for (Gap& gap : gaps_)
      if (!record.deleted() && gap.contains(record.sort_key())) gap.end = to_vector(record.sort_key());
  }
  // Gaps hold for a reader, and what it finds holds for them, only while this is as at its creation.
  std::uint64_t changes() const { return changes_; }

 private:
  static constexpr std::size_t kGapsMax = 8;
  struct Gap {
    ByteVector from, end;
    bool contains(ByteView key) const { return compare_bytes(from, key) <= 0 && compare_bytes(key, end) < 0; }
  };

  std::vector<Gap> gaps_;  // the latest first
  std::uint64_t changes_ = 0;
};

}  // namespace vnetfs::dht

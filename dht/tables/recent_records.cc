#include "dht/tables/recent_records.h"

#include <algorithm>
#include <utility>

#include "base/hash.h"

namespace vnetfs::dht {

RecentRecords::Set& RecentRecords::set_for(ByteView sort_key) { return sets_[xxh3(sort_key) % kSets]; }

RecentRecords::Slot* RecentRecords::find_slot(ByteView sort_key) {
  if (!sets_) return nullptr;
  for (Slot& slot : set_for(sort_key))
    if (slot.key_size == sort_key.size() && equal(ByteView(slot.key).first(slot.key_size), sort_key)) return &slot;
  return nullptr;
}

const PackedRecordPtr* RecentRecords::find(ByteView sort_key) {
  Slot* slot = find_slot(sort_key);
  if (!slot) return nullptr;
  slot->used = ++uses_;
  return &slot->record;
}

void RecentRecords::add(ByteView sort_key, PackedRecordPtr record) {
  if (sort_key.size() > kKeyBytesMax) return;
  if (!sets_) sets_ = std::make_unique<Set[]>(kSets);
  Slot& slot = *std::ranges::min_element(set_for(sort_key), {}, &Slot::used);
  slot.record = std::move(record);
  slot.used = ++uses_;
  slot.key_size = static_cast<std::uint8_t>(sort_key.size());
  std::ranges::copy(sort_key, slot.key.begin());
}

void RecentRecords::note_change(const PackedRecordPtr& record) {
  if (Slot* slot = find_slot(record->sort_key())) slot->record = record->deleted() ? PackedRecordPtr() : record;
}

}  // namespace vnetfs::dht

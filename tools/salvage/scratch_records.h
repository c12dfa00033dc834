// Records in a temporary file, in the order in which replicas store them.
#pragma once

#include "dht/tables/packed_record.h"
#include "tools/salvage/scratch_map.h"

namespace vnetfs::salvage {

class ScratchRecords {
 public:
  explicit ScratchRecords(ScratchSpace& space) : map_(space) {}

  // Adds or replaces a record or a tombstone.
  void put(const dht::RecordVersion& record) {
    std::array<std::uint8_t, kHeadBytes> head{static_cast<std::uint8_t>(record.kind)};
    store_le(head.data() + 1, record.version);
    map_.put(record.key, concatenated(head, record.value));
  }
  void erase(const dht::KeyView& key) { put({dht::SortKey(key).view(), 0, dht::ValueKind::tombstone, ByteView()}); }
  void put_if_newer(const dht::RecordVersion& record) {
    const std::optional<ByteVector> known = map_.find(record.key);
    if (!known || unpacked(record.key, *known).version < record.version) put(record);
  }

  // These return null if there is no such record, and never a tombstone.
  dht::PackedRecordPtr find(const dht::KeyView& key) const {
    const dht::SortKey sort_key(key);
    const std::optional<ByteVector> stored = map_.find(sort_key.view());
    return stored ? present(sort_key.view(), *stored) : dht::PackedRecordPtr();
  }
  dht::PackedRecordPtr first(const dht::KeyView& from) const {
    return present_from(map_.first(dht::SortKey(from).view()));
  }
  dht::PackedRecordPtr after(const dht::PackedRecord& record) const {
    return present_from(map_.after(record.sort_key()));
  }
  // With a name in [from.name, end); an empty end: no upper bound.
  dht::PackedRecordPtr first_named(const dht::Key& from, ByteView end) const {
    const dht::Section first_section = dht::section_of(from.name);
    const dht::Section last_section = end.empty() ? dht::kSections - 1 : dht::section_of(end);
    for (dht::Section section = first_section; section <= last_section; ++section) {
      const dht::SortKey start(section, from.partition_key,
                               section == first_section ? ByteView(from.name) : ByteView());
      for (auto item = map_.first(start.view()); item; item = map_.after(item->key)) {
        if (dht::common_prefix(item->key, start.view()) < dht::kKeyPrefixBytes) break;
        if (!end.empty() && dht::compare_bytes(dht::key_in(item->key).name, end) >= 0) break;
        if (dht::PackedRecordPtr record = present(item->key, item->value)) return record;
      }
    }
    return {};
  }

  // Calls f(record) for all records from this key on, in order, until it returns false. `f` may change them.
  template <class F>
  void visit(const dht::KeyView& from, F f) const {
    for (dht::PackedRecordPtr record = first(from); record && f(*record);) record = after(*record);
  }
  // Calls f(record) for all records in the section of this kind.
  template <class Kind, class F>
  void visit_section(Kind kind, F f) const {
    const dht::Section section = dht::section_of(static_cast<std::uint8_t>(kind));
    visit(dht::first_key_of(section), [&](const dht::PackedRecord& record) {
      const bool inside = dht::section_of(record.key().name) == section;
      if (inside) f(record);
      return inside;
    });
  }

 private:
  static constexpr std::size_t kHeadBytes = 1 + sizeof(dht::Version);
  static_assert(dht::kSortKeyMax <= ScratchMap::kKeyMax);

  static dht::RecordVersion unpacked(ByteView key, ByteView stored) {
    return {key, load_le<dht::Version>(stored.data() + 1), static_cast<dht::ValueKind>(stored[0]),
            stored.subspan(kHeadBytes)};
  }
  static dht::PackedRecordPtr present(ByteView key, ByteView stored) {
    const dht::RecordVersion record = unpacked(key, stored);
    return record.deleted() ? dht::PackedRecordPtr() : dht::PackedRecord::make(record);
  }
  dht::PackedRecordPtr present_from(std::optional<ScratchMap::Item> item) const {
    for (; item; item = map_.after(item->key))
      if (dht::PackedRecordPtr record = present(item->key, item->value)) return record;
    return {};
  }

  ScratchMap map_;
};

}  // namespace vnetfs::salvage

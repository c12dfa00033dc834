#include "dht/tables/packed_record.h"

#include <algorithm>
#include <cstring>
#include <new>

#include "base/check.h"
#include "base/endian.h"

namespace vnetfs::dht {

namespace {
// Average overhead of malloc.
constexpr std::size_t kAllocationBytes = 16;
}  // namespace

int compare_bytes(ByteView a, ByteView b) {
  const std::size_t common = std::min(a.size(), b.size());
  const int order = common == 0 ? 0 : std::memcmp(a.data(), b.data(), common);
  return order != 0 ? order : (a.size() > b.size()) - (a.size() < b.size());
}

std::size_t common_prefix(ByteView a, ByteView b) {
  const std::size_t limit = std::min(a.size(), b.size());
  std::size_t common = 0;
  while (common + 8 <= limit && load_le<std::uint64_t>(&a[common]) == load_le<std::uint64_t>(&b[common])) common += 8;
  while (common < limit && a[common] == b[common]) ++common;
  return common;
}

std::strong_ordering compare(const KeyView& a, const KeyView& b) {
  if (const auto sections = section_of(a.name) <=> section_of(b.name); sections != 0) return sections;
  const int order = compare_bytes(a.partition_key.bytes, b.partition_key.bytes);
  return (order != 0 ? order : compare_bytes(a.name, b.name)) <=> 0;
}

Key first_key_of(Section section) {
  return Key{.name = section == 0 ? ByteVector() : ByteVector(1, static_cast<std::uint8_t>(section << 4))};
}

SortKey::SortKey(Section section, const Id& partition_key, ByteView name) {
  bytes_[0] = section;
  assign(1, partition_key.bytes);
  assign(kKeyPrefixBytes, name.first(std::min(name.size(), kSortKeyMax - kKeyPrefixBytes)));
}

SortKey& SortKey::operator=(const SortKey& other) {
  if (this != &other) assign(0, other.view());
  return *this;
}

void SortKey::assign(std::size_t kept, ByteView rest) {
  CHECK(kept + rest.size() <= kSortKeyMax);
  if (!rest.empty()) std::memcpy(bytes_.data() + kept, rest.data(), rest.size());
  size_ = kept + rest.size();
}

bool is_sort_key(ByteView bytes) {
  return bytes.size() >= kKeyPrefixBytes && bytes.size() < kSortKeyMax &&
         bytes.front() == section_of(bytes.subspan(kKeyPrefixBytes));
}

KeyView key_in(ByteView sort_key) {
  static_assert(alignof(Id) == 1 && sizeof(Id) == Id::kSize);
  return {*reinterpret_cast<const Id*>(sort_key.data() + 1), sort_key.subspan(kKeyPrefixBytes)};
}

std::size_t RecordVersion::value_size() const {
  return kind == ValueKind::location ? load_le<std::uint32_t>(value.data()) : value.size();
}

ValueLocation RecordVersion::location() const { return decode<ValueLocation>(value).value(); }

PackedRecord::PackedRecord(const RecordVersion& record)
    : kind_(static_cast<std::uint8_t>(record.kind) & 3),
      key_size_(record.key.size() & ((1 << kKeyBits) - 1)),
      value_size_(record.value.size() & ((1 << kValueBits) - 1)),
      version_(record.version) {
  std::uint8_t* to = reinterpret_cast<std::uint8_t*>(this + 1);
  std::copy_n(record.value.data(), record.value.size(), std::copy_n(record.key.data(), record.key.size(), to));
}

PackedRecordPtr PackedRecord::make(const RecordVersion& record) {
  CHECK(record.key.size() >> kKeyBits == 0 && record.value.size() >> kValueBits == 0);
  CHECK(record.kind != ValueKind::location || record.value.size() >= sizeof(std::uint32_t));
  void* memory = ::operator new(sizeof(PackedRecord) + record.key.size() + record.value.size());
  return PackedRecordPtr(new (memory) PackedRecord(record));
}

PackedRecordPtr PackedRecord::make(const KeyView& key, Version version, ByteView value, bool in_file) {
  return make({SortKey(key).view(), version, in_file ? ValueKind::location : ValueKind::value, value});
}

PackedRecordPtr PackedRecord::tombstone(const KeyView& key, Version version) {
  return make({SortKey(key).view(), version, ValueKind::tombstone, ByteView()});
}

void PackedRecord::destroy(const PackedRecord* record) {
  record->~PackedRecord();
  ::operator delete(const_cast<PackedRecord*>(record));
}

std::size_t PackedRecord::footprint() const {
  return sizeof(PackedRecord) + key_size_ + value_size_ + kAllocationBytes;
}

}  // namespace vnetfs::dht

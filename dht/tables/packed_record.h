// Keys in the order in which a replica stores them, and immutable records.
#pragma once

#include <array>
#include <bitset>
#include <compare>
#include <cstddef>
#include <cstdint>

#include "dht/records.h"
#include "dht/tables/intrusive_ptr.h"
#include "dht/tables/limits.h"

namespace vnetfs::dht {

// The high four bits of a name's first byte. A replica stores its records ordered by section, partition key and name.
// So all records of one kind can be read without the others, and those of a partition key are in the order of names.
using Section = std::uint8_t;
inline constexpr Section kSections = 16;
using SectionSet = std::bitset<kSections>;
constexpr Section section_of(std::uint8_t first_byte) { return first_byte >> 4; }
inline Section section_of(ByteView name) { return name.empty() ? 0 : section_of(name.front()); }

struct KeyView {
  const Id& partition_key;
  ByteView name;

  KeyView(const Id& p, ByteView n) : partition_key(p), name(n) {}
  KeyView(const Key& key) : partition_key(key.partition_key), name(key.name) {}  // NOLINT(google-explicit-constructor)
  Key copy() const { return Key{partition_key, to_vector(name)}; }
};
std::strong_ordering compare(const KeyView& a, const KeyView& b);
inline bool operator==(const KeyView& a, const KeyView& b) { return compare(a, b) == 0; }
// The least key of a section.
Key first_key_of(Section section);

// A key as a string of bytes, which sort like the keys. A name above the limit is cut to one byte more than that.
class SortKey {
 public:
  SortKey() {}
  explicit SortKey(const KeyView& key) : SortKey(section_of(key.name), key.partition_key, key.name) {}
  SortKey(Section section, const Id& partition_key, ByteView name);
  SortKey(const SortKey& other) { assign(0, other.view()); }
  SortKey& operator=(const SortKey& other);

  ByteView view() const { return {bytes_.data(), size_}; }
  // Keeps so many bytes, and appends `rest`. The result must not exceed kSortKeyMax.
  void assign(std::size_t kept, ByteView rest);

 private:
  std::size_t size_ = 0;
  std::array<std::uint8_t, kSortKeyMax> bytes_;
};
// Like memcmp.
int compare_bytes(ByteView a, ByteView b);
std::size_t common_prefix(ByteView a, ByteView b);
// Whether these bytes are the sort key of a record.
bool is_sort_key(ByteView bytes);
KeyView key_in(ByteView sort_key);

enum class ValueKind : std::uint8_t {
  value,
  location,   // a ValueLocation in place of the value
  tombstone,  // the record was deleted
  purge,      // a tombstone that also hides all older versions at earlier positions
};

// Size is that of the value, and the checksum that of the bytes in the file, which may be encrypted.
struct ValueLocation {
  std::uint32_t size = 0;
  std::uint32_t file = 0;
  std::uint64_t offset = 0;
  std::uint64_t sum = 0;  // XXH3
  VORTEX_FIELDS(size, file, offset, sum)
};
inline constexpr std::size_t kValueLocationBytes = 24;

// One version of a record, in memory that belongs to someone else.
struct RecordVersion {
  ByteView key;  // a sort key
  Version version = 0;
  ValueKind kind = ValueKind::value;
  ByteView value;

  bool deleted() const { return kind >= ValueKind::tombstone; }
  // The size of the value, wherever it is stored.
  std::size_t value_size() const;
  // The size of key and value, wherever that is stored.
  std::size_t bytes() const { return key.size() + value_size(); }
  ValueLocation location() const;
};

class PackedRecord;
using PackedRecordPtr = IntrusivePtr<const PackedRecord>;

// A version of a record in a single allocation: the fields, then the sort key, then the value.
class PackedRecord {
 public:
  static PackedRecordPtr make(const RecordVersion& record);
  // `in_file`: `value` is the location of the value in a file; its first four bytes are the value's size.
  static PackedRecordPtr make(const KeyView& key, Version version, ByteView value, bool in_file);
  static PackedRecordPtr tombstone(const KeyView& key, Version version);
  static void destroy(const PackedRecord* record);

  RecordVersion view() const { return {sort_key(), version_, static_cast<ValueKind>(kind_), value()}; }
  ByteView sort_key() const { return {bytes(), key_size_}; }
  KeyView key() const { return key_in(sort_key()); }
  Version version() const { return version_; }
  ByteView value() const { return {bytes() + key_size_, value_size_}; }
  bool in_file() const { return static_cast<ValueKind>(kind_) == ValueKind::location; }
  bool deleted() const { return view().deleted(); }
  // Size of the value, wherever it is stored.
  std::size_t size() const { return view().value_size(); }
  // Bytes in memory.
  std::size_t footprint() const;

  // Bit fields, as narrow as the limits allow, to save memory.
  static constexpr int kKeyBits = 11, kValueBits = 22;
  static_assert(kSortKeyMax < 1 << kKeyBits && kRecordValueMax < 1 << kValueBits);
  mutable std::uint64_t references : 29 = 0;

 private:
  explicit PackedRecord(const RecordVersion& record);
  const std::uint8_t* bytes() const { return reinterpret_cast<const std::uint8_t*>(this + 1); }

  std::uint64_t kind_ : 2;
  std::uint64_t key_size_ : kKeyBits;
  std::uint64_t value_size_ : kValueBits;
  Version version_;
};
static_assert(sizeof(PackedRecord) == 16);

}  // namespace vnetfs::dht

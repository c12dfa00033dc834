// A compact ordered map of records that can be copied at no cost while it is being changed: a B+ tree whose shared
// nodes are copied on write.
#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>

#include "base/check.h"
#include "base/endian.h"
#include "dht/partition/intrusive_ptr.h"
#include "dht/partition/limits.h"
#include "dht/records.h"

namespace vnetfs::dht {

struct KeyView {
  const Id& partition_key;
  ByteView name;

  KeyView(const Id& p, ByteView n) : partition_key(p), name(n) {}
  KeyView(const Key& key) : partition_key(key.partition_key), name(key.name) {}  // NOLINT(google-explicit-constructor)
  Key copy() const { return Key{partition_key, to_vector(name)}; }
};
std::strong_ordering compare(const KeyView& a, const KeyView& b);
inline bool operator==(const KeyView& a, const KeyView& b) { return compare(a, b) == 0; }

// Is the key in [from, end) of this partition key, given that it is not below `from`? An empty end: no upper bound.
inline bool is_before(const KeyView& key, const Id& partition_key, const ByteVector& end) {
  return key.partition_key == partition_key && (end.empty() || compare(key, KeyView(partition_key, end)) < 0);
}

class PackedRecord;
using PackedRecordPtr = IntrusivePtr<const PackedRecord>;

// An immutable record in a single allocation: the fields, then the name, then the value.
class PackedRecord {
 public:
  // `in_file`: `value` is the location of the value in a file; its first four bytes are the value's size.
  static PackedRecordPtr make(const KeyView& key, Version version, ByteView value, bool in_file);
  static void destroy(const PackedRecord* record);

  KeyView key() const { return {partition_key_, ByteView(bytes(), name_size_)}; }
  Version version() const { return version_; }
  ByteView value() const { return {bytes() + name_size_, value_size_}; }
  bool in_file() const { return in_file_; }
  // Size of the value, wherever it is stored.
  std::size_t size() const;
  // Bytes in memory.
  std::size_t footprint() const;

  // Bit fields, as narrow as the limits allow, to save memory.
  static constexpr int kNameBits = 11, kValueBits = 22;
  static_assert(kRecordNameMax < 1 << kNameBits && kRecordValueMax < 1 << kValueBits);
  mutable std::uint64_t references : 30 = 0;

 private:
  PackedRecord(const KeyView& key, Version version, ByteView value, bool in_file);
  const std::uint8_t* bytes() const { return reinterpret_cast<const std::uint8_t*>(this + 1); }

  std::uint64_t in_file_ : 1;
  std::uint64_t name_size_ : kNameBits;
  std::uint64_t value_size_ : kValueBits;
  Version version_;
  Id partition_key_;
};
static_assert(sizeof(PackedRecord) == 48);

class RecordMap {
 public:
  // Copies are cheap: they share all nodes until one of them is changed.
  RecordMap() = default;

  const PackedRecord* find(const KeyView& key) const;
  // Inserts the record, or replaces the one with the same key.
  void put(PackedRecordPtr record);
  bool erase(const KeyView& key);

  // Calls f(record) for all records from this key on, in order, until it returns false. `f` must not change the map.
  template <class F>
  void visit(const KeyView& from, F f) const {
    if (root_) visit_node(*root_, &from, f);
  }

  std::size_t size() const { return records_; }
  // Memory of the records and nodes, not reduced by sharing.
  std::size_t footprint() const { return record_bytes_ + nodes_ * kNodeBytes; }

 private:
  static constexpr std::size_t kFan = 64;
  static constexpr std::size_t kMergeBelow = kFan / 4;
  static constexpr std::size_t kCommonMax = 56;
  // A leaf holds records. An inner node holds children and, for each but the first, a separator: a record without value
  // whose key is at most the child's first key and above all keys of earlier children.
  struct Node {
    std::uint32_t references = 0;
    std::uint16_t count = 0;
    const bool leaf;
    // All keys of a node, as strings of partition key and name, start with the first `common` bytes of `prefix`. The
    // four bytes after that are stored in `heads`, so that a search rarely has to read a record.
    std::uint8_t common = 0;
    std::array<std::uint8_t, kCommonMax> prefix{};
    std::array<std::uint32_t, kFan> heads{};
    std::array<PackedRecordPtr, kFan> records;

    explicit Node(bool is_leaf) : leaf(is_leaf) {}
    static void destroy(Node* node);
    // Index of the first element with a record.
    std::size_t first() const { return leaf ? 0 : 1; }
  };
  struct Inner : Node {
    Inner() : Node(false) {}
    std::array<IntrusivePtr<Node>, kFan> children;
  };
  static constexpr std::size_t kNodeBytes = sizeof(Node) + 16;
  static Inner& inner(Node& node) { return static_cast<Inner&>(node); }
  static const Inner& inner(const Node& node) { return static_cast<const Inner&>(node); }

  // Records before `from` are below the key and those from `to` on are above it. Records in between have the same head.
  struct Range {
    std::size_t from, to;
  };
  static Range narrow(const Node& node, const KeyView& key);
  // Recomputes the prefix and heads. insert_record() and remove_record() do not need it.
  static void describe(Node& node);
  static void insert_record(Node& node, std::size_t at, PackedRecordPtr record);
  static void remove_record(Node& node, std::size_t at);
  // In a leaf: the first record at or above the key, and whether it has this key.
  struct Found {
    std::size_t at;
    bool there;
  };
  static Found look_up(const Node& leaf, const KeyView& key);
  // In an inner node: the child that covers the key.
  static std::size_t child_for(const Node& node, const KeyView& key);
  static void make_own(IntrusivePtr<Node>& node);
  // Returns the new right half if the node was split.
  IntrusivePtr<Node> put_into(IntrusivePtr<Node>& node, PackedRecordPtr& record);
  IntrusivePtr<Node> put_into_leaf(Node& leaf, PackedRecordPtr& record);
  // `at_end`: the new record was appended, so the node is split near its end, for further appends.
  IntrusivePtr<Node> split(Node& node, bool at_end);
  void erase_from(IntrusivePtr<Node>& node, const KeyView& key);
  void erase_from_leaf(Node& leaf, const KeyView& key);
  void shrink_child(Inner& parent, std::size_t at);
  void merge_children(Inner& parent, std::size_t left);
  static void remove_child(Inner& parent, std::size_t at);

  template <class F>
  static bool visit_node(const Node& node, const KeyView* from, F& f) {
    if (node.leaf) {
      for (std::size_t i = from ? look_up(node, *from).at : 0; i < node.count; ++i)
        if (!f(*node.records[i])) return false;
      return true;
    }
    for (std::size_t i = from ? child_for(node, *from) : 0; i < node.count; ++i, from = nullptr)
      if (!visit_node(*inner(node).children[i], from, f)) return false;
    return true;
  }

  IntrusivePtr<Node> root_;
  std::size_t records_ = 0;
  std::size_t record_bytes_ = 0;
  std::size_t nodes_ = 0;
};

}  // namespace vnetfs::dht

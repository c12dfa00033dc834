// A compact ordered map of records that can be copied at no cost while it is being changed: a B+ tree whose shared
// nodes are copied on write.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "dht/tables/packed_record.h"

namespace vnetfs::dht {

class RecordMap {
  struct Node;

 public:
  // The map must not be changed or destroyed while a cursor is in use.
  class Cursor {
   public:
    // At the first record whose sort key is not below `from`.
    Cursor(const RecordMap& map, ByteView from);
    // Null behind the last record.
    const PackedRecord* get() const { return depth_ == 0 ? nullptr : top().node->records[top().at].get(); }
    void next();

   private:
    struct Position {
      const Node* node;
      std::size_t at;
    };
    const Position& top() const { return path_[depth_ - 1]; }
    void leave_finished_nodes();

    std::array<Position, 16> path_;  // from the root to a leaf
    std::size_t depth_ = 0;
  };

  // Copies are cheap: they share all nodes until one of them is changed.
  RecordMap() = default;

  const PackedRecord* find(ByteView sort_key) const;
  const PackedRecord* find(const KeyView& key) const { return find(SortKey(key).view()); }
  // Inserts the record, or replaces the one with the same key.
  void put(PackedRecordPtr record);
  bool erase(const KeyView& key);

  // Calls f(record) for all records from this key on, in order, until it returns false. `f` must not change the map.
  template <class F>
  void visit(const KeyView& from, F f) const {
    for (Cursor cursor(*this, SortKey(from).view()); cursor.get() && f(*cursor.get());) cursor.next();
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
    // All sort keys of a node start with the first `common` bytes of `prefix`. The four bytes after that are
    // stored in `heads`, so that a search rarely has to read a record.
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
  static Range narrow(const Node& node, ByteView key);
  // Recomputes the prefix and heads. insert_record() and remove_record() do not need it.
  static void describe(Node& node);
  static void insert_record(Node& node, std::size_t at, PackedRecordPtr record);
  static void remove_record(Node& node, std::size_t at);
  // In a leaf: the first record at or above the key, and whether it has this key.
  struct Found {
    std::size_t at;
    bool there;
  };
  static Found look_up(const Node& leaf, ByteView key);
  // In an inner node: the child that covers the key.
  static std::size_t child_for(const Node& node, ByteView key);
  static void make_own(IntrusivePtr<Node>& node);
  // Returns the new right half if the node was split.
  IntrusivePtr<Node> put_into(IntrusivePtr<Node>& node, PackedRecordPtr& record);
  IntrusivePtr<Node> put_into_leaf(Node& leaf, PackedRecordPtr& record);
  // `at_end`: the new record was appended, so the node is split near its end, for further appends.
  IntrusivePtr<Node> split(Node& node, bool at_end);
  void erase_from(IntrusivePtr<Node>& node, ByteView key);
  void erase_from_leaf(Node& leaf, ByteView key);
  void shrink_child(Inner& parent, std::size_t at);
  void merge_children(Inner& parent, std::size_t left);
  static void remove_child(Inner& parent, std::size_t at);

  IntrusivePtr<Node> root_;
  std::size_t records_ = 0;
  std::size_t record_bytes_ = 0;
  std::size_t nodes_ = 0;
};

}  // namespace vnetfs::dht

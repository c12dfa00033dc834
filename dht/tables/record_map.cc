#include "dht/tables/record_map.h"

#include <algorithm>

#include "base/check.h"
#include "base/endian.h"

namespace vnetfs::dht {

namespace {

// The bytes from `at` on as a big-endian number, padded with zeros. A key with a lower head is below one with a higher
// head.
std::uint32_t head_of(ByteView key, std::size_t at) {
  std::uint32_t head = 0;
  if (at + sizeof(head) <= key.size()) return std::byteswap(load_le<std::uint32_t>(key.data() + at));
  for (std::size_t i = at; i < at + sizeof(head); ++i) head = head << 8 | (i < key.size() ? key[i] : std::uint8_t(0));
  return head;
}

// Zero if the key starts with the prefix, otherwise the order of the key relative to all keys that do.
int compare_beginning(ByteView key, ByteView prefix) {
  return compare_bytes(key.first(std::min(key.size(), prefix.size())), prefix);
}

}  // namespace

[[gnu::flatten]] RecordMap::Cursor::Cursor(const RecordMap& map, ByteView from) {
  for (const Node* node = map.root_.get(); node;) {
    const std::size_t at = node->leaf ? look_up(*node, from).at : child_for(*node, from);
    path_.at(depth_++) = {node, at};
    node = node->leaf ? nullptr : inner(*node).children[at].get();
  }
  leave_finished_nodes();
}

void RecordMap::Cursor::next() {
  ++path_[depth_ - 1].at;
  leave_finished_nodes();
}

void RecordMap::Cursor::leave_finished_nodes() {
  while (depth_ > 0 && top().at == top().node->count)
    if (--depth_ > 0) ++path_[depth_ - 1].at;
  while (depth_ > 0 && !top().node->leaf) {
    path_.at(depth_) = {inner(*top().node).children[top().at].get(), 0};
    ++depth_;
  }
}

void RecordMap::Node::destroy(Node* node) {
  if (node->leaf) {
    delete node;
  } else {
    delete static_cast<Inner*>(node);
  }
}

RecordMap::Range RecordMap::narrow(const Node& node, ByteView key) {
  const std::size_t first = node.first(), end = node.count;
  const int beginning = compare_beginning(key, ByteView(node.prefix).first(node.common));
  if (beginning != 0) return beginning < 0 ? Range{first, first} : Range{end, end};
  const auto heads = node.heads.begin();
  const auto same = std::equal_range(heads + static_cast<std::ptrdiff_t>(first),
                                     heads + static_cast<std::ptrdiff_t>(end), head_of(key, node.common));
  return Range{static_cast<std::size_t>(same.first - heads), static_cast<std::size_t>(same.second - heads)};
}

void RecordMap::describe(Node& node) {
  node.common = 0;
  if (node.first() >= node.count) return;
  // Keys are sorted, so what the first and the last have in common is common to all.
  const ByteView low = node.records[node.first()]->sort_key(), high = node.records[node.count - 1]->sort_key();
  node.common = static_cast<std::uint8_t>(std::min(kCommonMax, common_prefix(low, high)));
  std::copy_n(low.data(), node.common, node.prefix.data());
  for (std::size_t i = node.first(); i < node.count; ++i)
    node.heads[i] = head_of(node.records[i]->sort_key(), node.common);
}

void RecordMap::insert_record(Node& node, std::size_t at, PackedRecordPtr record) {
  const auto offset = static_cast<std::ptrdiff_t>(at), end = static_cast<std::ptrdiff_t>(node.count);
  std::move_backward(node.records.begin() + offset, node.records.begin() + end, node.records.begin() + end + 1);
  std::move_backward(node.heads.begin() + offset, node.heads.begin() + end, node.heads.begin() + end + 1);
  const ByteView key = record->sort_key();
  node.records[at] = std::move(record);
  ++node.count;
  // With one or two keys the prefix may be as long as a whole key.
  const bool few = node.count - node.first() <= 2;
  if (few || compare_beginning(key, ByteView(node.prefix).first(node.common)) != 0) {
    describe(node);
  } else {
    node.heads[at] = head_of(key, node.common);
  }
}

void RecordMap::remove_record(Node& node, std::size_t at) {
  const auto offset = static_cast<std::ptrdiff_t>(at), end = static_cast<std::ptrdiff_t>(node.count);
  std::move(node.records.begin() + offset + 1, node.records.begin() + end, node.records.begin() + offset);
  std::move(node.heads.begin() + offset + 1, node.heads.begin() + end, node.heads.begin() + offset);
  node.records[--node.count] = PackedRecordPtr();
}

RecordMap::Found RecordMap::look_up(const Node& leaf, ByteView key) {
  const Range range = narrow(leaf, key);
  const auto records = leaf.records.begin(), end = records + static_cast<std::ptrdiff_t>(range.to);
  auto below = [](const PackedRecordPtr& record, ByteView k) { return compare_bytes(record->sort_key(), k) < 0; };
  const auto at = std::lower_bound(records + static_cast<std::ptrdiff_t>(range.from), end, key, below);
  return Found{static_cast<std::size_t>(at - records), at != end && equal((*at)->sort_key(), key)};
}

std::size_t RecordMap::child_for(const Node& node, ByteView key) {
  const Range range = narrow(node, key);
  const auto bounds = node.records.begin();
  auto above = [](ByteView k, const PackedRecordPtr& bound) { return compare_bytes(k, bound->sort_key()) < 0; };
  const auto at = std::upper_bound(bounds + static_cast<std::ptrdiff_t>(range.from),
                                   bounds + static_cast<std::ptrdiff_t>(range.to), key, above);
  return static_cast<std::size_t>(at - bounds) - 1;
}

const PackedRecord* RecordMap::find(ByteView key) const {
  if (!root_) return nullptr;
  const Node* node = root_.get();
  while (!node->leaf) node = inner(*node).children[child_for(*node, key)].get();
  const Found found = look_up(*node, key);
  return found.there ? node->records[found.at].get() : nullptr;
}

void RecordMap::make_own(IntrusivePtr<Node>& node) {
  if (!node.shared()) return;
  Node* copy = node->leaf ? new Node(true) : new Inner();
  copy->count = node->count;
  copy->common = node->common;
  copy->prefix = node->prefix;
  copy->heads = node->heads;
  copy->records = node->records;
  if (!node->leaf) inner(*copy).children = inner(*node).children;
  node = IntrusivePtr<Node>(copy);
}

void RecordMap::put(PackedRecordPtr record) {
  if (!root_) {
    root_ = IntrusivePtr<Node>(new Node(true));
    ++nodes_;
  }
  IntrusivePtr<Node> right = put_into(root_, record);
  if (!right) return;
  IntrusivePtr<Node> top(new Inner());
  ++nodes_;
  const Node* first = right.get();
  while (!first->leaf) first = inner(*first).children[0].get();
  top->count = 2;
  inner(*top).children[0] = std::move(root_);
  inner(*top).children[1] = std::move(right);
  top->records[1] = PackedRecord::make({.key = first->records[0]->sort_key()});
  describe(*top);
  root_ = std::move(top);
}

IntrusivePtr<RecordMap::Node> RecordMap::put_into(IntrusivePtr<Node>& node, PackedRecordPtr& record) {
  make_own(node);
  if (node->leaf) return put_into_leaf(*node, record);
  const std::size_t at = child_for(*node, record->sort_key());
  IntrusivePtr<Node> right = put_into(inner(*node).children[at], record);
  if (!right) return right;
  const Node* first = right.get();
  while (!first->leaf) first = inner(*first).children[0].get();
  PackedRecordPtr bound = PackedRecord::make({.key = first->records[0]->sort_key()});
  const auto offset = static_cast<std::ptrdiff_t>(at) + 1, end = static_cast<std::ptrdiff_t>(node->count);
  auto& children = inner(*node).children;
  std::move_backward(children.begin() + offset, children.begin() + end, children.begin() + end + 1);
  children[at + 1] = std::move(right);
  insert_record(*node, at + 1, std::move(bound));
  return node->count == kFan ? split(*node, at + 2 == kFan) : IntrusivePtr<Node>();
}

IntrusivePtr<RecordMap::Node> RecordMap::put_into_leaf(Node& leaf, PackedRecordPtr& record) {
  const auto [at, there] = look_up(leaf, record->sort_key());
  record_bytes_ += record->footprint();
  if (there) {
    record_bytes_ -= leaf.records[at]->footprint();
    leaf.records[at] = std::move(record);
    return IntrusivePtr<Node>();
  }
  ++records_;
  insert_record(leaf, at, std::move(record));
  return leaf.count == kFan ? split(leaf, at + 1 == kFan) : IntrusivePtr<Node>();
}

IntrusivePtr<RecordMap::Node> RecordMap::split(Node& node, bool at_end) {
  // Appending in order leaves full nodes behind.
  const std::size_t left = at_end ? kFan - 2 : kFan / 2;
  IntrusivePtr<Node> right(node.leaf ? new Node(true) : new Inner());
  ++nodes_;
  right->count = static_cast<std::uint16_t>(node.count - left);
  for (std::size_t i = left; i < node.count; ++i) {
    right->records[i - left] = std::move(node.records[i]);
    if (!node.leaf) inner(*right).children[i - left] = std::move(inner(node).children[i]);
  }
  if (!node.leaf) right->records[0] = PackedRecordPtr();
  node.count = static_cast<std::uint16_t>(left);
  describe(node);
  describe(*right);
  return right;
}

bool RecordMap::erase(const KeyView& key) {
  if (!find(key)) return false;
  erase_from(root_, SortKey(key).view());
  while (!root_->leaf && root_->count == 1) {
    IntrusivePtr<Node> only = inner(*root_).children[0];
    root_ = std::move(only);
    --nodes_;
  }
  if (root_->count == 0) {
    root_ = IntrusivePtr<Node>();
    --nodes_;
  }
  return true;
}

void RecordMap::erase_from(IntrusivePtr<Node>& node, ByteView key) {
  make_own(node);
  if (node->leaf) return erase_from_leaf(*node, key);
  const std::size_t at = child_for(*node, key);
  erase_from(inner(*node).children[at], key);
  shrink_child(inner(*node), at);
}

void RecordMap::erase_from_leaf(Node& leaf, ByteView key) {
  const std::size_t at = look_up(leaf, key).at;
  record_bytes_ -= leaf.records[at]->footprint();
  --records_;
  remove_record(leaf, at);
}

void RecordMap::shrink_child(Inner& parent, std::size_t at) {
  const std::size_t count = parent.children[at]->count;
  if (count == 0) {
    remove_child(parent, at);
    --nodes_;
    return;
  }
  if (count >= kMergeBelow) return;
  auto fits = [&parent](std::size_t left) {
    return left + 1 < parent.count && parent.children[left]->count + parent.children[left + 1]->count < int(kFan) - 8;
  };
  if (fits(at)) {
    merge_children(parent, at);
  } else if (at > 0 && fits(at - 1)) {
    merge_children(parent, at - 1);
  }
}

void RecordMap::merge_children(Inner& parent, std::size_t left) {
  make_own(parent.children[left]);
  Node& into = *parent.children[left];
  const Node& from = *parent.children[left + 1];
  for (std::size_t i = 0; i < from.count; ++i) {
    into.records[into.count + i] = from.records[i];
    if (!into.leaf) inner(into).children[into.count + i] = inner(from).children[i];
  }
  if (!into.leaf) into.records[into.count] = parent.records[left + 1];
  into.count = static_cast<std::uint16_t>(into.count + from.count);
  describe(into);
  remove_child(parent, left + 1);
  --nodes_;
}

void RecordMap::remove_child(Inner& parent, std::size_t at) {
  const auto offset = static_cast<std::ptrdiff_t>(at);
  std::move(parent.children.begin() + offset + 1, parent.children.begin() + parent.count,
            parent.children.begin() + offset);
  remove_record(parent, at);
  parent.children[parent.count] = IntrusivePtr<Node>();
  // The first child has no separator.
  if (at == 0) parent.records[0] = PackedRecordPtr();
}

}  // namespace vnetfs::dht

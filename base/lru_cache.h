// A map of limited size that evicts the least recently used entries.
#pragma once

#include <cstddef>
#include <list>
#include <map>
#include <optional>
#include <utility>

namespace vnetfs {

// Each entry has a cost, such as its bytes; the costs together stay within the capacity. The newest entry stays even if
// it alone exceeds the capacity. A reference to a value is valid until another entry is added or this one is removed.
template <class Key, class Value>
class LruCache {
 public:
  explicit LruCache(std::size_t capacity) : capacity_(capacity) {}
  LruCache(const LruCache&) = delete;
  LruCache& operator=(const LruCache&) = delete;

  // Null if there is no such entry. Counts as a use.
  const Value* find(const Key& key) const {
    const auto found = entries_.find(key);
    if (found == entries_.end()) return nullptr;
    order_.splice(order_.end(), order_, found->second.position);
    return &found->second.value;
  }
  Value* find(const Key& key) { return const_cast<Value*>(std::as_const(*this).find(key)); }
  // Does not count as a use.
  bool contains(const Key& key) const { return entries_.contains(key); }

  // Adds or replaces an entry.
  Value& put(Key key, Value value, std::size_t cost = 1) {
    erase(key);
    while (!order_.empty() && cost_ + cost > capacity_) erase(*order_.front());
    auto& [stored_key, entry] = *entries_.emplace(std::move(key), Entry{std::move(value), cost, {}}).first;
    entry.position = order_.insert(order_.end(), &stored_key);
    cost_ += cost;
    return entry.value;
  }
  // Adds a default value if there is no such entry.
  Value& operator[](const Key& key) {
    Value* found = find(key);
    return found ? *found : put(key, Value());
  }

  // Removes an entry and returns its value.
  std::optional<Value> take(const Key& key) {
    auto removed = entries_.extract(key);
    if (removed.empty()) return std::nullopt;
    order_.erase(removed.mapped().position);
    cost_ -= removed.mapped().cost;
    return std::move(removed.mapped().value);
  }
  void erase(const Key& key) { take(key); }
  void clear() {
    while (!order_.empty()) erase(*order_.front());
  }
  std::size_t size() const { return entries_.size(); }

 private:
  struct Entry {
    Value value;
    std::size_t cost;
    typename std::list<const Key*>::iterator position;
  };

  const std::size_t capacity_;
  std::size_t cost_ = 0;                 // of all entries
  std::map<Key, Entry> entries_;         // a tree, since clients choose some keys, and could make their hashes collide
  mutable std::list<const Key*> order_;  // the keys of `entries_`, the least recently used first
};

}  // namespace vnetfs

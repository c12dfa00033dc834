// Stores each distinct value once and refers to it by number.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace vnetfs::dht {

template <class Value>
class InternPool {
 public:
  // Number 0 is the default value.
  explicit InternPool(std::size_t limit) : limit_(limit) { intern(Value()); }

  // None if the pool is full.
  std::optional<std::uint32_t> intern(const Value& value) {
    auto found = numbers_.find(value);
    if (found != numbers_.end()) return found->second;
    if (full()) return std::nullopt;
    auto number = static_cast<std::uint32_t>(values_.size());
    values_.push_back(&numbers_.emplace(value, number).first->first);
    return number;
  }
  const Value& at(std::uint32_t number) const { return *values_[number]; }
  bool full() const { return values_.size() >= limit_; }

 private:
  std::size_t limit_;
  std::map<Value, std::uint32_t> numbers_;
  std::vector<const Value*> values_;
};

}  // namespace vnetfs::dht

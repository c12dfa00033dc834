// Stores each distinct string once and refers to it by number.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace vnetfs::dht {

class StringPool {
 public:
  // Number 0 is the empty string.
  explicit StringPool(std::size_t limit) : limit_(limit) { intern(""); }
  // None if the pool is full.
  std::optional<std::uint32_t> intern(std::string_view name) {
    auto found = numbers_.find(name);
    if (found != numbers_.end()) return found->second;
    if (full()) return std::nullopt;
    auto number = static_cast<std::uint32_t>(names_.size());
    auto placed = numbers_.emplace(std::string(name), number).first;
    names_.push_back(&placed->first);
    return number;
  }
  const std::string& name(std::uint32_t number) const { return *names_[number]; }
  bool full() const { return names_.size() >= limit_; }

 private:
  std::size_t limit_;
  std::map<std::string, std::uint32_t, std::less<>> numbers_;
  std::vector<const std::string*> names_;
};

}  // namespace vnetfs::dht

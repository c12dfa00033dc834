// The access keys that this node has read, for the time in which it cannot read any: their owners may then still use
// diagnostics, and administrators `vortex recover`. Kept in memory only.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "node/model/access/access_records.h"

namespace vnetfs::node {

inline constexpr std::size_t kKnownKeysMax = 4096;

class KnownKeys {
 public:
  // Replaces all keys by the current ones of the cluster, so that revoked keys are forgotten.
  void replace(AccessRecords current, std::int64_t now_ns) {
    keys_.clear();
    for (const auto& [id, key] : current.keys) remember(id, current.resolve(key, now_ns));
    current.keys.clear();
    accounts_ = std::move(current);
  }
  // The users and groups as of then.
  const AccessRecords& accounts() const { return accounts_; }
  void remember(const std::string& id, const net::AccessKey& key) {
    if (keys_.size() < kKnownKeysMax) keys_[id] = key;
  }
  const std::map<std::string, net::AccessKey>& all() const { return keys_; }
  void forget(const std::string& id) { keys_.erase(id); }
  // The key is returned as unconfirmed.
  std::optional<net::AccessKey> find(const std::string& id) const {
    auto known = keys_.find(id);
    if (known == keys_.end()) return std::nullopt;
    net::AccessKey key = known->second;
    key.unconfirmed = true;
    return key;
  }

 private:
  std::map<std::string, net::AccessKey> keys_;
  AccessRecords accounts_;
};

}  // namespace vnetfs::node

#include "node/server/access/known_keys.h"

#include <algorithm>

namespace vnetfs::node {

void KnownKeys::note(const std::string& id, const std::string& login, std::int64_t expires_ns) {
  if (!login.empty()) ids_[login] = id;
  if (expires_ns > read_at_ns_) next_expiry_ns_ = std::min(next_expiry_ns_, expires_ns);
}

void KnownKeys::replace(std::shared_ptr<const AccessRecords> current, std::int64_t now_ns) {
  *this = KnownKeys();
  records_ = std::move(current);
  read_at_ns_ = now_ns;
  for (const auto& [id, key] : records_->keys) note(id, key.login.name, key.expires_ns);
}

void KnownKeys::remember(const std::string& id, const net::AccessKey& key) {
  const Rights& own = static_cast<const Rights&>(*key.rights).own();
  // What policies add can be large, and diagnostics do not need it.
  later_[id].emplace(key).rights = std::make_shared<const Rights>(own);
  note(id, key.login.name, own.identity().expires_ns);
}

void KnownKeys::forget(const std::string& id) {
  later_.erase(id);
  if (records_->keys.contains(id)) later_.emplace(id, std::nullopt);
}

AccessRecords KnownKeys::accounts() const {
  AccessRecords accounts = *records_;
  accounts.keys.clear();
  return accounts;
}

std::map<std::string, net::AccessKey> KnownKeys::all() const {
  std::map<std::string, net::AccessKey> keys;
  for (const auto& [id, key] : records_->keys)
    if (!later_.contains(id)) keys[id] = records_->resolve(key, read_at_ns_);
  for (const auto& [id, key] : later_)
    if (key) keys[id] = *key;
  return keys;
}

std::optional<net::AccessKey> KnownKeys::find(const std::string& id) const {
  std::optional<net::AccessKey> key;
  if (later_.contains(id)) {
    key = later_.at(id);
  } else if (records_->keys.contains(id)) {
    key = records_->resolve(records_->keys.at(id), read_at_ns_);
  }
  if (key) key->unconfirmed = true;
  return key;
}

std::string KnownKeys::id_for(const std::string& name) const { return ids_.contains(name) ? ids_.at(name) : name; }

}  // namespace vnetfs::node

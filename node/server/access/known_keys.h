// The access keys that this node has read, for the time in which it cannot read any: their owners may then still use
// diagnostics, and administrators `vortex recover`. Kept in memory only.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "node/model/access/access_records.h"

namespace vnetfs::node {

class KnownKeys {
 public:
  // Replaces all keys by the current ones of the cluster, so that revoked keys are forgotten.
  void replace(std::shared_ptr<const AccessRecords> current, std::int64_t now_ns);
  void remember(const std::string& id, const net::AccessKey& key);
  void forget(const std::string& id);

  // The users and groups as of then.
  AccessRecords accounts() const;
  std::map<std::string, net::AccessKey> all() const;
  // The key is returned as unconfirmed.
  std::optional<net::AccessKey> find(const std::string& id) const;
  // The id of the key whose login has this name, or else the name itself.
  std::string id_for(const std::string& name) const;
  // Whether a key has expired since replace().
  bool has_expired_key(std::int64_t now_ns) const { return next_expiry_ns_ <= now_ns; }

 private:
  void note(const std::string& id, const std::string& login, std::int64_t expires_ns);

  std::shared_ptr<const AccessRecords> records_ = std::make_shared<const AccessRecords>();
  std::int64_t read_at_ns_ = 0, next_expiry_ns_ = INT64_MAX;
  std::map<std::string, std::optional<net::AccessKey>> later_;  // what was found out since; nothing: revoked
  std::map<std::string, std::string> ids_;                      // by the names of logins
};

}  // namespace vnetfs::node

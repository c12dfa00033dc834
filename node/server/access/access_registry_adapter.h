// Implements the membership's interface to join tokens and access keys with the cluster's records, so that every node
// can admit clients and new members.
#pragma once

#include "dht/cluster/credential_store.h"
#include "node/server/access/access_registry.h"
#include "node/server/access/known_keys.h"

namespace vnetfs::node {

class AccessRegistryAdapter final : public dht::CredentialStore {
 public:
  // `read_locally`: reads this node's replica of a record.
  AccessRegistryAdapter(Env& env, dht::Records& records,
                        AccessRegistry::ReadLocally read_locally = AccessRegistry::ReadLocally())
      : registry_(env, records), read_locally_(std::move(read_locally)) {}
  AccessRegistry& access() { return registry_; }
  KnownKeys& known_keys() { return known_; }
  // Sets the key that only this node accepts. It has all rights but stays unconfirmed, so it can be used for nothing
  // but diagnostics and recovery.
  void set_recovery_key(const net::Secret& secret);
  // Sets the key that this machine keeps beside the recovery key. While the records cannot be read, it serves like
  // that.
  void set_machine_key(const net::Secret& secret) { machine_key_ = secret; }
  // Empty if there is none.
  const std::string& recovery_key_id() const { return recovery_key_id_; }

  Task<Status> add_token(net::Secret secret, dht::TokenLimits limits, Duration timeout) override;
  Task<Result<net::Secret>> find_token(std::string id) override;
  Task<Status> redeem_token(std::string id, NodeId joiner) override;
  // While the records cannot be read, returns what this node knows about the key, as unconfirmed.
  Task<Result<net::AccessKey>> find_access_key(std::string id) override;
  // For HTTP: also accepts the name of a login, and never finds the recovery key.
  Task<Result<net::AccessKey>> find_by_id_or_name(std::string text);

 private:
  Task<Result<net::AccessKey>> recall(std::string id) const;

  AccessRegistry registry_;
  const AccessRegistry::ReadLocally read_locally_;
  KnownKeys known_;
  std::string recovery_key_id_;
  net::AccessKey recovery_key_;
  std::optional<net::Secret> machine_key_;
};

}  // namespace vnetfs::node

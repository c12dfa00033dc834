// The access keys of the connections to a server, except for the node's recovery key, which has no record.
#pragma once

#include <set>
#include <string>

#include "net/server.h"
#include "node/server/access/access_registry_adapter.h"
#include "node/server/access/key_monitor.h"

namespace vnetfs::node {

class ServerKeys final : public ConnectedKeys {
 public:
  ServerKeys(net::Server& server, const AccessRegistryAdapter& registry) : server_(server), registry_(registry) {}
  std::set<std::string> all() const override { return recorded(server_.keys()); }
  std::set<std::string> unconfirmed() const override { return recorded(server_.unconfirmed_keys()); }
  void confirm(const std::string& key, std::shared_ptr<const net::AccessRights> rights) override {
    server_.confirm_key(key, std::move(rights));
  }
  void close(const std::string& key, const Error& reason) override { server_.close_key(key, reason); }

 private:
  std::set<std::string> recorded(std::set<std::string> keys) const {
    keys.erase(registry_.recovery_key_id());
    return keys;
  }

  net::Server& server_;
  const AccessRegistryAdapter& registry_;
};

}  // namespace vnetfs::node

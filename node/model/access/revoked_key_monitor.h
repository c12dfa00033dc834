// Closes the connections of clients whose access key has been revoked, and confirms keys that could not be looked up
// when the client connected.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "base/env.h"
#include "base/task_group.h"
#include "node/model/access/access_registry.h"
#include "node/model/access/known_keys.h"

namespace vnetfs::node {

// Time between checks: a revoked key stops working within about this time on every node that can read records.
inline constexpr Duration kRevokedKeyCheckInterval = seconds(30);
inline constexpr Duration kConfirmInterval = milliseconds(500);

// The ids of the access keys with which clients are connected to this node.
class ConnectedKeys {
 public:
  virtual ~ConnectedKeys() = default;
  virtual std::set<std::string> all() const = 0;
  virtual std::set<std::string> unconfirmed() const = 0;
  virtual void confirm(const std::string& key, std::shared_ptr<const net::AccessRights> rights) = 0;
  // Closes all connections of the key.
  virtual void close_revoked(const std::string& key) = 0;
};

class RevokedKeyMonitor {
 public:
  RevokedKeyMonitor(Env& env, AccessRegistry& registry, KnownKeys& known, ConnectedKeys& connected)
      : env_(env), registry_(registry), known_(known), connected_(connected), tasks_(env.loop()) {}

  void start() {
    tasks_.spawn(run());
    tasks_.spawn(confirm());
  }
  Task<void> stop() { return tasks_.stop(); }

 private:
  Task<void> run();
  Task<void> confirm();

  Env& env_;
  AccessRegistry& registry_;
  KnownKeys& known_;
  ConnectedKeys& connected_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node

// Keeps the connections of clients in line with their access keys: closes them when a key is revoked or expires, gives
// them changed rights, and confirms keys that could not be looked up when the client connected.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/env.h"
#include "base/semaphore.h"
#include "base/task_group.h"
#include "net/messages/problem.h"
#include "net/wait_queue.h"
#include "node/server/access/access_registry.h"
#include "node/server/access/known_keys.h"

namespace vnetfs::node {

// Time between checks. A node that has missed the announcement of a change applies it within about this time.
inline constexpr Duration kKeyCheckInterval = seconds(30);
inline constexpr Duration kConfirmInterval = milliseconds(500);

// The ids of the access keys with which clients are connected to this node.
class ConnectedKeys {
 public:
  virtual ~ConnectedKeys() = default;
  virtual std::set<std::string> all() const = 0;
  virtual std::set<std::string> unconfirmed() const = 0;
  // All connections of the key get these rights.
  virtual void confirm(const std::string& key, std::shared_ptr<const net::AccessRights> rights) = 0;
  // Closes all connections of the key.
  virtual void close(const std::string& key, const Error& reason) = 0;
};

class KeyMonitor {
 public:
  KeyMonitor(Env& env, AccessRegistry& registry, KnownKeys& known, ConnectedKeys& connected)
      : env_(env),
        registry_(registry),
        known_(known),
        connected_(connected),
        checking_(env.loop(), 1),
        worked_off_(env),
        tasks_(env.loop()) {}

  // Each check reports the bucket policies that are not in force.
  void report_to(net::ReportProblems report) { report_ = std::move(report); }
  void start() {
    tasks_.spawn(run());
    tasks_.spawn(confirm());
  }
  Task<void> stop() { return tasks_.stop(); }
  // Applies the present records to all connections. Those of the key `spared` are closed only by the next check, which
  // follows soon: a client that has revoked its own key gets its response. A tenant whose policies are too expensive to
  // apply within a second gets its new rights after the return.
  Task<Status> check(std::string spared = std::string());

 private:
  // The connected keys of one tenant whose rights are yet to be derived.
  struct Backlog {
    std::set<std::string> keys;
    std::set<std::string> urgent;  // those of `keys` whose own rules or accounts have changed
    Instant since;
  };

  void apply(const std::string& id, const Result<net::AccessKey>& key);
  // Closes connections, and fills the backlogs.
  Task<Status> compare(std::string spared);
  Task<void> work_off(std::string tenant);
  Task<void> run();
  Task<void> confirm();

  Env& env_;
  AccessRegistry& registry_;
  KnownKeys& known_;
  ConnectedKeys& connected_;
  net::ReportProblems report_;               // may be empty
  std::optional<Instant> due_;               // of a check before the regular one
  Semaphore checking_;                       // for one task, so that older rights do not replace newer ones
  SharedAccess compared_;                    // by the last check; null if the next one must not skip unchanged tenants
  SharedAccess previous_;                    // the same, but null only before the first check
  std::set<std::string> compared_keys_;      // those that were connected then
  std::map<std::string, Backlog> backlogs_;  // each has a task
  net::WaitQueue worked_off_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node

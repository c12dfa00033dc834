// The read leases that this node holds. As long as a lease is held without interruption, what was read under its
// partition key since it began is current.
//
//   std::uint64_t lease = leases.held(key);       // not 0: remember it, then read the records and keep them
//   if (leases.held(key) == lease) …              // later: what was kept is still current
#pragma once

#include <functional>
#include <map>
#include <set>
#include <vector>

#include "base/env.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "dht/leases/held_read_leases.h"
#include "dht/leases/lease_table.h"
#include "dht/records_client/remote_partition_client.h"
#include "net/messages/leases.h"

namespace vnetfs::dht {

class LeaseServer;

class ReadLeases {
 public:
  // Called when leases were recalled. The leader waits until the task has ended, or the leases have: then nothing may
  // rely on them any more. After an error the leader waits for the end of the leases.
  using OnRecall = std::function<Task<Status>(std::vector<Id>)>;

  // All references must outlive this object. `table` and `client` find the leaders.
  ReadLeases(Env& env, net::Peers& peers, PartitionTable& table, RemotePartitionClient& client, AddressOf address_of);

  // Registers the message; the dispatcher must not be in use yet.
  void serve(net::Dispatcher& dispatcher);
  // Leases of partitions that this node leads are acquired without the network.
  void set_local(const NodeId& self, LeaseServer* local) {
    self_ = self;
    local_ = local;
  }
  void on_recall(OnRecall observer) { on_recall_ = std::move(observer); }
  void start() { tasks_.spawn(run()); }
  Task<void> stop() { return tasks_.stop(); }

  // Returns when leases on all keys are held. `busy`: the records are changed too often, or there are too many leases.
  Task<Status> acquire(std::vector<Id> partition_keys, Duration timeout);
  // Identifies the uninterrupted lease on this key; 0 if there is none. Leases that are asked for are renewed.
  std::uint64_t held(const Id& partition_key) { return leases_.held(partition_key, env_.now()); }
  // When the lease on this key ends unless it is renewed; in the past if there is none.
  Instant held_until(const Id& partition_key) const { return leases_.until(partition_key); }

  Task<Status> recall(net::RecallLeasesRequest request);

 private:
  struct Asked {
    net::Target leader;
    std::vector<Id> keys;
  };

  Task<void> run();
  Task<void> renew(NodeId leader, std::vector<Asked> all);
  // The requests to send to each leader, as far as it is known.
  std::map<NodeId, std::vector<Asked>> by_leader(const std::vector<Id>& keys) const;
  // Returns whether the leader refused a lease.
  Task<Result<bool>> ask(Asked asked, Instant deadline);
  Task<Result<net::AcquireLeasesResponse>> send(net::Target leader, net::AcquireLeasesRequest request,
                                                Instant deadline);
  void learn(const NodeId& node, const Id& key, LeaseAnswer answer);

  Env& env_;
  net::Peers& peers_;
  PartitionTable& table_;
  RemotePartitionClient& client_;
  AddressOf address_of_;
  const std::uint64_t process_;
  NodeId self_;
  LeaseServer* local_ = nullptr;
  OnRecall on_recall_;
  HeldReadLeases leases_;
  std::set<NodeId> renewing_;  // leaders that are being asked by renew()
  Gauge& held_gauge_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::dht

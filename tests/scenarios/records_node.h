// Nodes that hold partitions of records with all layers below them (heartbeats, Raft groups, logs, connections), and
// clients on machines of their own. For scenarios.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "dht/groups/group_manager.h"
#include "dht/groups/host.h"
#include "dht/heartbeat/failure_detector.h"
#include "dht/leases/lease_server.h"
#include "dht/leases/read_leases.h"
#include "dht/records_client/moment_watch.h"
#include "dht/records_client/records_client.h"
#include "dht/records_client/records_server.h"
#include "dht/records_client/remote_partition_client.h"
#include "dht/records_client/transaction_resolver.h"
#include "net/memory_credentials.h"
#include "net/secure_handshaker.h"
#include "net/server.h"
#include "tests/scenarios/records_workload.h"
#include "tests/sim/program.h"

namespace vnetfs::sim {

// Settings and state shared by all nodes of a scenario.
struct RecordsSetup {
  World* world = nullptr;
  std::size_t nodes = 3;
  std::uint32_t partitions = 4;
  std::size_t checkpoint_bytes = 48 * kKiB;
  // If not 0, the log has this many small segments, so that groups advance only when they are asked to.
  std::size_t short_log = 0;
  // Every node has a manager, and nodes that do not respond for this time are replaced.
  bool managed = false;
  Duration rereplicate_after = seconds(4);
  // If set, every node keeps records under read leases, and reads them as a client of this workload.
  RecordsWorkload* cached = nullptr;
  dht::LeaseOptions leases;
  // Clients keep moments.
  bool moments = false;
  // Nodes transfer leaderships now and then.
  bool transfers = false;
  std::set<std::uint32_t> grown;  // partitions that have all their voters
  bool created = false;

  net::Identity identity(std::size_t number) const;
  // Cached: generating a key takes as long as a thousand events.
  NodeId id(std::size_t number) const;
  net::Target target(std::size_t number) const;
  std::optional<Address> address_of(const NodeId& node) const;
  mutable std::map<std::size_t, NodeId> ids;
};

// The network side of a member.
struct RecordsEndpoint {
  RecordsEndpoint(Env& env, const RecordsSetup& shared, std::size_t number, std::uint64_t boot_epoch);
  net::Dispatcher dispatcher;
  net::MemoryCredentials credentials;
  net::SecureHandshaker handshaker;
  net::NetworkContext net_context;
  net::Peers peers;
};

class RecordsNode final : public Program, private dht::groups::PlacementView {
 public:
  RecordsNode(Env& env, RecordsSetup& shared, std::size_t number, std::uint64_t boot_epoch);
  Task<void> run() override;
  Task<void> stop() override;
  dht::groups::Host* host() { return host_.get(); }
  dht::ReadLeases* leases() { return leases_.get(); }
  dht::LeaseServer* lease_server() { return lease_server_.get(); }
  dht::Records& records() { return client_; }
  dht::MomentKeeper& moments() { return moments_; }
  dht::RecordsServer& server() { return *records_; }
  dht::PartitionMachineFactory& machines() { return machines_; }
  // The number of moments for which the replicas on this node keep records.
  std::size_t moments_kept() const;

 private:
  std::vector<NodeId> owners(dht::groups::GroupId group, std::size_t count) const override;
  dht::groups::NodeAvailability state(const NodeId& node) const override;
  void fill_directory();
  // The first node creates the groups and adds the others.
  Task<void> grow();
  Task<Status> grow_one(std::uint32_t partition);
  void open_leases();
  Task<void> transfer_leaderships();

  Env& env_;
  RecordsSetup& shared_;
  const std::size_t number_;
  const std::uint64_t boot_epoch_;
  RecordsEndpoint end_;
  net::Server server_;
  dht::MemberDirectory directory_;
  dht::FailureDetector failure_detector_;
  dht::PartitionMachineFactory machines_;
  dht::PartitionTable table_;
  std::unique_ptr<dht::groups::Host> host_;
  std::unique_ptr<dht::RecordsServer> records_;
  dht::RemotePartitionClient port_;
  dht::RecordsClient client_;
  dht::MomentKeeper moments_;
  std::unique_ptr<dht::MomentWatch> moment_watch_;
  std::unique_ptr<dht::LeaseServer> lease_server_;
  std::unique_ptr<dht::ReadLeases> leases_;
  std::unique_ptr<dht::TransactionResolver> transaction_resolver_;
  std::unique_ptr<dht::groups::GroupManager> manager_;
  Instant started_{};
  WaitPoint ending_;
  bool stopping_ = false;
  TaskGroup tasks_;
};

// Runs the workload over the network.
class RecordsUser final : public Program {
 public:
  RecordsUser(Env& env, RecordsSetup& shared, std::size_t number, RecordsWorkload& workload);
  Task<void> run() override;
  Task<void> stop() override;
  dht::RecordsClient& records() { return client_; }
  dht::MomentKeeper& moments() { return moments_; }
  // Used instead of run(): ends the operations started through records().
  Task<void> finish();

 private:
  Env& env_;
  RecordsSetup& shared_;
  RecordsWorkload& workload_;
  RecordsEndpoint end_;
  dht::PartitionTable table_;
  dht::RemotePartitionClient port_;
  dht::RecordsClient client_;
  dht::MomentKeeper moments_;
  WaitPoint ending_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::sim

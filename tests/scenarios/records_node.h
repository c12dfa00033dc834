// Nodes that hold partitions of records with all layers below them (heartbeats, Raft groups, logs, connections), and
// clients on machines of their own. For scenarios.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "dht/groups/group_manager.h"
#include "dht/groups/host.h"
#include "dht/leases/lease_server.h"
#include "dht/leases/read_leases.h"
#include "dht/records_client/epoch_watch.h"
#include "dht/records_client/records_client.h"
#include "dht/records_client/records_server.h"
#include "dht/records_client/remote_partition_client.h"
#include "dht/records_client/transaction_resolver.h"
#include "tests/scenarios/raft_member.h"
#include "tests/scenarios/records_workload.h"
#include "tests/sim/program.h"

namespace vnetfs::sim {

// Settings and state shared by all nodes of a scenario.
struct RecordsSetup : RaftCluster {
  RecordsSetup() {
    checkpoint_bytes = 48 * kKiB;
    unavailable_after = seconds(2);
    rereplicate_after = seconds(4);
  }
  std::uint32_t partitions = 4;
  std::size_t memory = 1 * kGiB;  // for tables
  // If set, every node keeps records under read leases, and reads them as a client of this workload.
  RecordsWorkload* cached = nullptr;
  dht::LeaseOptions leases;
  // Clients keep epochs.
  bool epochs = false;
  // Nodes transfer leaderships now and then.
  bool transfers = false;
  std::set<std::uint32_t> grown;  // partitions that have all their voters
};

// A base class, since it must outlive the host of RaftMember.
struct RecordsMachines {
  RecordsMachines(Env& env, std::size_t memory) : machines_(env, options_with(memory)) {}
  static dht::PartitionMachineFactory::Options options_with(std::size_t memory) {
    dht::PartitionMachineFactory::Options options;
    options.memory = memory;
    return options;
  }
  dht::PartitionMachineFactory machines_;
};

class RecordsNode final : private RecordsMachines, public RaftMember {
 public:
  RecordsNode(Env& env, RecordsSetup& shared, std::size_t number, std::uint64_t boot_epoch);
  dht::ReadLeases* leases() { return leases_.get(); }
  dht::LeaseServer* lease_server() { return lease_server_.get(); }
  dht::Records& records() { return client_; }
  dht::EpochCoordinator& epochs() { return epochs_; }
  dht::RecordsServer& server() { return *records_; }
  dht::PartitionMachineFactory& machines() { return machines_; }
  // The number of epochs for which the replicas on this node keep records.
  std::size_t epochs_kept() const;

 private:
  Task<Status> open() override;
  Task<void> stop_services() override;
  // The first node creates the groups and adds the others.
  Task<void> grow();
  Task<Status> grow_one(std::uint32_t partition);
  void open_leases();
  Task<void> transfer_leaderships();

  RecordsSetup& shared_;
  dht::PartitionTable table_;
  std::unique_ptr<dht::RecordsServer> records_;
  dht::RemotePartitionClient port_;
  dht::RecordsClient client_;
  dht::EpochCoordinator epochs_;
  std::unique_ptr<dht::EpochWatch> epoch_watch_;
  std::unique_ptr<dht::LeaseServer> lease_server_;
  std::unique_ptr<dht::ReadLeases> leases_;
  std::unique_ptr<dht::TransactionResolver> transaction_resolver_;
};

// Runs the workload over the network.
class RecordsUser final : public Program {
 public:
  RecordsUser(Env& env, RecordsSetup& shared, std::size_t number, RecordsWorkload& workload);
  Task<void> run() override;
  Task<void> stop() override;
  dht::RecordsClient& records() { return client_; }
  dht::EpochCoordinator& epochs() { return epochs_; }
  // Used instead of run(): ends the operations started through records().
  Task<void> finish();

 private:
  Env& env_;
  RecordsSetup& shared_;
  RecordsWorkload& workload_;
  TestEndpoint end_;
  dht::PartitionTable table_;
  dht::RemotePartitionClient port_;
  dht::RecordsClient client_;
  dht::EpochCoordinator epochs_;
  WaitPoint ending_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::sim

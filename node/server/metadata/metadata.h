// The metadata on one node: its Raft groups, the service for other nodes, the client for all records of the cluster,
// and the manager that keeps the replicas of each group on the right nodes.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "dht/cluster/membership.h"
#include "dht/groups/group_manager.h"
#include "dht/groups/host.h"
#include "dht/leases/lease_server.h"
#include "dht/leases/read_leases.h"
#include "dht/partition/partition_machine.h"
#include "dht/records_client/announcer.h"
#include "dht/records_client/epoch_coordinator.h"
#include "dht/records_client/epoch_watch.h"
#include "dht/records_client/records_client.h"
#include "dht/records_client/records_server.h"
#include "dht/records_client/remote_partition_client.h"
#include "dht/records_client/transaction_resolver.h"
#include "net/messages/status.h"
#include "node/model/schema/redundancy.h"
#include "node/server/disks/disk_monitor.h"
#include "node/server/metadata/neighbours.h"
#include "node/server/metadata/partition_rates.h"
#include "node/server/metadata/partition_sizes.h"
#include "node/server/metadata/partners.h"
#include "node/server/metadata/path_reader.h"

namespace vnetfs::node {

class JobScheduler;

class Metadata final : private dht::groups::GroupListener, private dht::LogHistory {
 public:
  // Opens the data on disk and registers message handlers. The arguments must outlive it.
  static Task<Result<std::unique_ptr<Metadata>>> open(Env& env, net::Dispatcher& dispatcher,
                                                      dht::Membership& membership, std::string directory,
                                                      const DiskMonitor& disk,
                                                      dht::PartitionMachineFactory::Options tables,
                                                      bool accept_unreadable_end);
  ~Metadata() override;

  // Creates the partitions of a new cluster, with this node as only member. Skips those that exist.
  Task<Status> create(std::uint32_t partitions);
  // Call it when the membership has started, since its settings contain the numbers of partitions and replicas. The
  // groups start when the node takes part in the cluster.
  void start();
  // Called when the replicas on this disk are replaced, because others have seen a later state of it; or when it is
  // used although it is old. Passes a description.
  std::function<void(std::string)> on_old_disk;
  // Tells the scheduler, which must outlive this object, of changed records and leaderships. Call it before start().
  void wake_jobs_of(JobScheduler& jobs);
  // Stops in two steps. retire() ends this node's own use of records and transfers its leaderships. stop() ends the
  // groups; call it when the membership has stopped, so that no more requests arrive.
  Task<void> retire(Duration timeout);
  Task<void> stop();

  dht::Records& records() { return client_; }
  dht::PartitionClient& partitions() { return port_; }
  dht::EpochCoordinator& epochs() { return epochs_; }
  dht::groups::Host& host() { return *host_; }
  dht::PartitionTable& table() { return table_; }
  dht::RecordsServer& server() { return *server_; }
  net::MetadataUsage usage() const;
  std::uint64_t stored_bytes() const { return machines_.stored_bytes(); }
  void scrub();
  // Adds whether tables are being verified, and the replicas in which damage was found.
  net::ScrubWork with_tables(net::ScrubWork chunks) const;
  PathSource& paths() { return *paths_; }
  // The read leases of this node, under which it may keep records.
  dht::ReadLeases& leases() { return *leases_; }
  // This node's duty for decisions about members, settings and the cluster secret: the leader of their partition
  // distributes them.
  dht::DecisionDuty duty() const;
  // Where an acknowledged write with this partition key is at least, as far as this node knows.
  Redundancy durable_at(const Id& partition_key) const;
  // The value of a record in this node's replica, which may be outdated; nothing if the record does not exist.
  // `not_leader` if this node has no replica.
  Task<Result<std::optional<ByteVector>>> read_locally(dht::Key key) const;
  // The number of partitions, if new directories may be placed into the partition of this key; 0 if it is crowded.
  std::uint32_t partitions_near(const Id& partition_key);
  // A change with this partition key has got this version.
  void note(const Id& partition_key, dht::Version version);
  // Into how many parts a directory should be divided that has one with this key; 1 unless its partition is busy.
  std::size_t parts_if_busy(const Id& partition_key) const;

 private:
  Metadata(Env& env, dht::Membership& membership, const dht::PartitionMachineFactory::Options& tables);
  void open_leases(net::Dispatcher& dispatcher, dht::AddressOf address_of);
  std::optional<Address> address_of(const NodeId& id) const;
  std::vector<net::Target> random_members() const;
  void leadership(dht::groups::GroupId group, bool leads, dht::raft::Term term) override;
  void changed(dht::groups::GroupId group) override;
  void left(dht::groups::GroupId group) override;
  std::vector<NodeId> partners() const override;
  bool votes_alone() const override;
  net::LogMark mark_of(const NodeId& node) const override;
  bool holds(const net::LogMark& mark) const override;
  Task<Status> announce() override;
  std::vector<net::ReplicaSummary> replicas(const NodeId& caller, Duration waiting) const override;
  Task<Status> note_lacking(const net::LogMark& mark) override;
  Task<Status> give_up() override;
  Task<Status> accept_old_data(std::set<std::uint32_t> outdated, std::set<std::uint32_t> behind) override;
  void begin_groups();
  // The nodes to inform about new locations of partitions. In the all-to-all topology: a few members, which forward
  // them. In a ring: the nodes near each partition, since these are asked for it.
  std::vector<std::pair<net::Target, std::vector<dht::PartitionNumber>>> audience(
      std::vector<dht::PartitionNumber> partitions) const;
  // Passes the partners to the failure detector: leader leases need their heartbeats.
  void tell_partners();
  // Updates the members of a group. Returns true when the set of partners has changed.
  bool note_members(dht::groups::GroupId group);

  Env& env_;
  dht::Membership& membership_;
  JobScheduler* jobs_ = nullptr;
  dht::PartitionMachineFactory machines_;
  std::unique_ptr<dht::groups::Host> host_;
  Partners partners_;
  dht::PartitionTable table_;
  std::unique_ptr<dht::RecordsServer> server_;
  std::unique_ptr<dht::LeaseServer> lease_server_;
  std::unique_ptr<dht::ReadLeases> leases_;
  NearestNodes nearest_;
  dht::RemotePartitionClient port_;
  dht::RecordsClient client_;
  dht::EpochCoordinator epochs_;
  std::unique_ptr<dht::EpochWatch> epoch_watch_;
  std::unique_ptr<dht::TransactionResolver> transaction_resolver_;
  std::unique_ptr<Neighbours> neighbours_;
  std::unique_ptr<dht::groups::GroupManager> manager_;
  std::unique_ptr<dht::Announcer> announcer_;
  std::unique_ptr<PartitionSizes> sizes_;
  PartitionRates rates_;
  std::unique_ptr<PathReader> paths_;
};

}  // namespace vnetfs::node

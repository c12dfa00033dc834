// Creates and runs the background work of a node: maintenance scans, garbage collection, repair and rebalancing,
// inventories, scrubbing, and the removal of nodes. Also serves reports and commands for them.
#pragma once

#include <deque>

#include "node/managers/inventory/inventory_client.h"
#include "node/managers/maintenance/disk_reporter.h"
#include "node/managers/maintenance/events.h"
#include "node/managers/maintenance/leaderless.h"
#include "node/managers/maintenance/maintenance_scan.h"
#include "node/managers/maintenance/small_file_collector.h"
#include "node/managers/maintenance/snapshot_chunks.h"
#include "node/managers/removal/removal.h"
#include "node/managers/replication/chunk_queue.h"
#include "node/managers/replication/copier.h"
#include "node/managers/replication/manager_settings.h"
#include "node/managers/replication/repair_client.h"
#include "node/managers/tiering/tiering.h"
#include "node/server/admin/status_service.h"
#include "node/server/disks/scrub_loop.h"
#include "node/server/metadata/metadata.h"
#include "node/server/service/files_stack.h"
#include "node/server/sessions/session_service.h"
#include "node/server/sessions/session_watch.h"

namespace vnetfs::node {

struct ManagersOptions {
  std::string directory;  // the node's data directory
  const Cipher* cipher = nullptr;
  BackendPlugins backends;
  NodeDisks disks;
  MaintenanceScanOptions maintenance;
  InventoryOptions inventory;

  // A short grace period for deleted files also shortens the one for unfinished uploads.
  void set_reclaim_grace(Duration grace);
};

class MetadataLeaders final : public PartitionLeaders {
 public:
  explicit MetadataLeaders(Metadata& metadata) : metadata_(metadata) {}
  std::uint32_t partitions() override { return metadata_.table().partitions(); }
  std::optional<NodeId> leader(dht::PartitionNumber partition) override;
  Task<Status> find_leader(dht::PartitionNumber partition) override;

 private:
  Metadata& metadata_;
};

class Managers {
 public:
  // The arguments must outlive it. Registers message handlers, so the dispatcher must not be in use yet.
  Managers(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, Metadata& metadata, ChunkStore& chunks,
           FilesStack& files, SessionService& sessions, ManagersOptions options);
  // Call it when the node takes part in its cluster. Stop the scheduler before this object.
  void start(JobScheduler& jobs);
  Task<void> stop();
  void report_to(StatusService& status);

  // The disk was found in an earlier state; `replicas` tells what happens to the metadata replicas on it. Verifies all
  // chunks.
  void restored(const std::string& replicas);
  // The chunk store has found and removed a damaged copy.
  void damaged(const wal::values::Damage& damage);
  // A local copy that was damaged or unreadable is intact again.
  void readable(const Id& value);

  MaintenanceScanner& scanner() { return scanner_; }
  Inventory& inventory() { return inventory_; }
  FreeSpace& free_space() { return free_space_; }
  Placement& placement() { return placement_; }
  RepairPort& copies() { return repair_client_; }
  Tiering& tiering() { return tiering_; }
  EventLog& events() { return events_; }
  DiskReporter& disk_reporter() { return disk_reporter_; }

 private:
  void serve(net::Dispatcher& dispatcher);
  void start_scrub(JobScheduler& jobs);
  void start_block_repair();
  net::MaintenanceReport report() const;
  // Without the partitions that have no leader.
  net::ReplicationReport replication_report() const;
  Task<net::ReplicationReport> count_replication();
  Task<Result<net::ControlManagersResponse>> control(net::ControlManagersRequest request, LedgerEvent event,
                                                     Instant deadline);
  Task<JobRun> follow_settings();
  Task<JobRun> publish_metrics();
  // Drains the node when its disk is failing.
  Task<JobRun> watch_disk();
  // Why repair or rebalancing is waiting or slow; empty if it is neither.
  std::string delay_reason(const std::string& waits, bool busy) const;
  void member_changed(const dht::Member& now, const dht::MemberChange& change);

  Env& env_;
  dht::Membership& membership_;
  Metadata& metadata_;
  ChunkStore& chunks_;
  FilesStack& files_;
  EventLog events_;
  MembersView view_;
  HostRecords records_;
  FreeSpace free_space_;
  DiskReporter disk_reporter_;
  MemberPlacement placement_;
  Copier copier_;
  RepairClient repair_client_;
  Tiering tiering_;
  RepairManager repair_;
  SnapshotChunks snapshot_chunks_;
  SmallFileCollector small_file_collector_;
  GarbageCollector garbage_collector_;
  MaintenanceScanner scanner_;
  SessionWatch session_watch_;
  MetadataLeaders leaders_;
  InventoryServer inventory_server_;
  InventoryClient inventory_client_;
  Inventory inventory_;
  RemovalCheck removal_check_;
  NodeRemoval removal_;
  ScrubLoop scrub_;
  ChunkQueue unreadable_chunks_{env_}, unchecked_stripes_{env_};
  std::deque<Instant> disk_errors_;  // the times of the latest read errors to which the node has not reacted
  std::string disk_warning_;
  const bool capacity_given_;
  LeaderlessPartitions leaderless_;
  std::uint64_t observer_ = 0;
  std::uint64_t under_peak_ = 0;
  std::uint64_t metadata_damage_ = 0;  // as last published
  bool metadata_damage_grows_ = false;
  JobHandle disk_watch_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node

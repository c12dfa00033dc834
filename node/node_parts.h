// The parts of a node. node.cc opens and stops them, and node_start.cc takes them into a cluster.
#pragma once

#include "dht/cluster/bootstrap.h"
#include "node/managers/ledger/ledger_service.h"
#include "node/managers/maintenance/managers.h"
#include "node/managers/mirror/mirror_manager.h"
#include "node/managers/notifications/notifier.h"
#include "node/managers/recovery/recovery.h"
#include "node/managers/trash/trash_stack.h"
#include "node/node.h"
#include "node/server/admin/access_service.h"
#include "node/server/admin/administration.h"
#include "node/server/admin/cluster_clock.h"
#include "node/server/admin/history_service.h"
#include "node/server/admin/node_reporter.h"
#include "node/server/checks/peer_checks.h"
#include "node/server/disks/chunk_store.h"
#include "node/server/disks/disk_monitor.h"
#include "node/server/disks/storage_env.h"
#include "node/server/feed/feed_service.h"
#include "node/server/feed/journal_trimmer.h"
#include "node/server/jobs/job_scheduler.h"
#include "node/server/leases/client_leases.h"
#include "node/server/leases/write_lease_service.h"
#include "node/server/metadata/metadata.h"
#include "node/server/quotas/known_leaders.h"
#include "node/server/quotas/quota_service.h"
#include "node/server/service/files_stack.h"
#include "node/server/sessions/mount_reports.h"
#include "node/server/settings/settings_watch.h"
#include "node/server/tenants/tenant_scheduler.h"
#include "wal/device/device_disk.h"

namespace vnetfs::node {

struct Node::Parts {
  static constexpr Duration kJoinTimeout = seconds(30);

  Parts(Env& e, NodeOptions o) : env(e), options(std::move(o)) {}

  Task<Status> open();
  Task<Status> begin();
  Task<Status> create();
  Task<Status> found();
  Task<Status> create_root_key();
  Task<Status> provide_recovery_key();
  void maintain_machine_keys();
  // Call it when the node takes part in its cluster.
  void start_jobs();
  std::uint64_t capacity() const;
  Task<Status> open_directory();
  Task<Status> open_device();
  std::uint64_t metadata_bytes() const { return metadata ? metadata->stored_bytes() : 0; }
  DiskMonitor& chunk_disk() const { return device ? *device_disk : *data_disk; }
  // Null unless the chunks are on one.
  const WatchedDisk* hard_disk() { return options.location.disk_class == "hdd" ? &storage_env.disk() : nullptr; }
  Task<Status> open_membership();
  Task<Status> open_chunks();
  Task<Status> open_metadata();
  Quotas* open_quotas();
  SpaceGuard& open_space_guard();
  void open_recovery();
  void serve_sessions();
  void watch_disks();
  void open_checks();
  // Whether this node is far from refusing new files. The other nodes are assumed to be as full.
  bool has_space() const;
  void serve_status();
  void serve_accounts();
  void open_ledger();
  void open_feed();
  std::string path(const std::string& name) const { return options.data + "/" + name; }
  std::string credential_path(const std::string& name) const { return path(name) + (cipher ? kSealedSuffix : ""); }
  Task<Status> write_credential(std::string name, std::string text);
  Task<Result<std::string>> read_credential(std::string name);
  Task<Result<bool>> is_there(std::string name);
  Task<void> stop();

  CorrectedEnv env;
  StorageEnv storage_env{env};
  const NodeOptions options;
  bool founding = false;  // this start writes the first records of the cluster
  std::unique_ptr<FileLock> lock, meta_lock;
  std::unique_ptr<Cipher> cipher;                   // null unless the node is encrypted
  std::unique_ptr<wal::device::DeviceDisk> device;  // only with a raw device, like device_disk
  std::unique_ptr<DiskMonitor> data_disk, device_disk;
  std::unique_ptr<DiskMonitor> meta_disk;  // only with a metadata directory elsewhere, which may be on another disk
  net::Dispatcher dispatcher;
  JobScheduler jobs{env, env.metrics()};
  std::unique_ptr<dht::Membership> membership;
  std::unique_ptr<dht::Bootstrap> bootstrap;  // only with a secret for peers
  std::unique_ptr<ChunkStore> chunks;
  std::unique_ptr<Metadata> metadata;
  TaskGroup extension{env.loop()};  // see ProgramFormats
  std::unique_ptr<AccessRegistryAdapter> registry;
  std::unique_ptr<SettingsWatch> settings_watch;
  std::unique_ptr<dht::DecisionStore> decisions;
  std::unique_ptr<KnownLeaders> leaders;
  std::unique_ptr<Quotas> quotas;
  std::unique_ptr<WriteLeaseService> write_leases;
  std::unique_ptr<FilesStack> files;
  std::unique_ptr<QuotaService> quota_service;
  std::unique_ptr<SessionService> sessions;
  std::unique_ptr<MountReports> mount_reports;
  std::unique_ptr<ClientLeases> client_leases;
  std::unique_ptr<Managers> managers;
  std::unique_ptr<TrashStack> trash;
  std::unique_ptr<Recovery> recovery;
  std::unique_ptr<LedgerKeeper> ledger;
  std::unique_ptr<StatusService> status;
  std::unique_ptr<FeedService> feed;
  std::unique_ptr<JournalTrimmer> journals;
  std::unique_ptr<MirrorManager> mirrors;
  std::unique_ptr<NodeReporter> reporter;
  std::unique_ptr<Administration> administration;
  std::unique_ptr<HistoryService> history;
  std::unique_ptr<AccessService> accounts;
  std::unique_ptr<FootprintCounter> footprints;
  std::unique_ptr<SpaceGuard> space_guard;
  std::unique_ptr<TenantScheduler> tenants;
  std::unique_ptr<Notifier> notifier;
  std::unique_ptr<ClusterClock> clock;
  std::unique_ptr<PeerChecks> checks;
  TaskGroup providing{env.loop()};
};

}  // namespace vnetfs::node

// Creates, lists, reads and deletes snapshots of directories.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/pending_result.h"
#include "base/task_group.h"
#include "dht/records_client/epoch_coordinator.h"
#include "dht/records_client/epoch_records.h"
#include "node/model/schema/snapshot.h"
#include "node/server/namespace/namespace.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

// A directory as it was at an epoch. Its names are read like present ones, with the permissions of the present path.
class SnapshotView {
 public:
  SnapshotView(Env& env, dht::PartitionClient& partitions, dht::SnapshotEpoch epoch, Namespace::Base directory)
      : records_(env, partitions, epoch), tree_(env, records_, tree_options()), names_(tree_, std::move(directory)) {}
  Namespace& names() { return names_; }

 private:
  static TreeOptions tree_options() {
    TreeOptions options;
    options.is_snapshot = true;
    return options;
  }

  dht::EpochRecords records_;
  Tree tree_;
  Namespace names_;
};

class Snapshots {
 public:
  // All references must outlive this object. `names`: the present ones.
  Snapshots(Env& env, Namespace& names, dht::PartitionClient& partitions, dht::EpochCoordinator& epochs)
      : env_(env),
        names_(names),
        records_(names.tree().records()),
        partitions_(partitions),
        epochs_(epochs),
        tasks_(env.loop()) {}
  Task<void> stop() { return tasks_.stop(); }
  // Awaited before a snapshot is taken: has clients store the files that they have closed, and returns whether all
  // have confirmed that. May be empty.
  std::function<Task<bool>(Instant deadline)> store_buffered;
  // The digest of the cluster's recoveries; nothing until the latest one is checked.
  std::function<std::optional<std::uint64_t>()> recoveries = [] { return std::uint64_t(0); };

  // What a path refers to if it contains `.snapshots`.
  struct Location {
    Namespace::Base directory;
    std::string name;  // of the snapshot; empty for the list of all
    std::string rest;
    std::shared_ptr<const Rights> client;  // for the ledger; null for a schedule
  };
  // Nothing for the path of an ordinary file, also if it was stored under this name before it was reserved.
  Task<Result<std::optional<Location>>> find(Caller caller, std::string path, Permission right, Duration timeout);

  // Continues when the caller is cancelled, so that no epoch is left half kept. With `latest`, it fails with `stale`,
  // before changes are paused, if a snapshot has a later epoch than that.
  Task<Result<SnapshotRecord>> create(Location place, Change change, std::optional<dht::SnapshotEpoch> latest);
  // Creates a snapshot with the epoch of another one, which pauses nothing. `stale` if that has been deleted,
  // or the epoch is sealed.
  Task<Result<SnapshotRecord>> share(Location place, dht::EpochHold existing);
  Task<Result<bool>> may_share(dht::SnapshotEpoch epoch, Duration timeout);
  // A hold of the latest epoch; its epoch is 0 if there are no snapshots.
  Task<Result<dht::EpochHold>> latest(Duration timeout);
  Task<Result<std::set<dht::SnapshotEpoch>>> epochs(Duration timeout) { return epochs_.needed(timeout); }
  dht::EpochRecords records_at(dht::SnapshotEpoch epoch) { return {env_, partitions_, epoch}; }
  // Whether the record had this version at the epoch.
  Task<Result<bool>> existed_at(dht::SnapshotEpoch epoch, dht::Key key, dht::Version version, Duration timeout);
  Task<Status> remove(Location place, Change change);
  struct Named {
    std::string name;
    SnapshotRecord snapshot;
    dht::Version version = 0;
  };
  Task<Result<std::vector<Named>>> list(Id directory, Duration timeout);
  // `not_found` if there is no such snapshot.
  Task<Result<std::unique_ptr<SnapshotView>>> open(Location place, Duration timeout);

 private:
  Task<Result<StoredRecord<SnapshotRecord>>> read(const Location& place, Duration timeout);
  // The snapshot with this name if the same operation has created it, nothing if there is none, otherwise `exists`.
  Task<Result<std::optional<SnapshotRecord>>> created_before(const Location& place, const Change& change);
  Task<Status> removed_before(const Location& place, Change change);
  Task<void> create_for(Location place, Change change, std::optional<dht::SnapshotEpoch> latest,
                        std::shared_ptr<PendingResult<SnapshotRecord>> waiting);
  Task<Result<SnapshotRecord>> keep_and_name(Location place, Change change, std::optional<dht::SnapshotEpoch> latest);
  Task<Result<SnapshotRecord>> name(const Location& place, SnapshotRecord snapshot);

  Env& env_;
  Namespace& names_;
  dht::Records& records_;
  dht::PartitionClient& partitions_;
  dht::EpochCoordinator& epochs_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node

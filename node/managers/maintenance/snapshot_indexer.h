// Adds the snapshots of one directory to the snapshot index, and removes what only deleted ones had.
#pragma once

#include <set>
#include <vector>

#include "node/model/schema/snapshot_index.h"
#include "node/server/namespace/snapshots.h"

namespace vnetfs::node {

class SnapshotIndexer {
 public:
  // 64 MiB. A tree with more uploads is read several times.
  static constexpr std::size_t kUploadsInMemory = 8 * 1024 * 1024;

  // The references must outlive it.
  SnapshotIndexer(Env& env, dht::Records& records, Snapshots& snapshots, const Id& directory,
                  std::size_t uploads_max = kUploadsInMemory)
      : env_(env), records_(records), snapshots_(snapshots), directory_(directory), uploads_max_(uploads_max) {}

  // `stale` if another indexer has begun with the directory, or a snapshot was deleted meanwhile. After any error, the
  // index is still correct for the snapshots that say that they are in it.
  Task<Status> run(bool with_temporary);

 private:
  Task<Status> describe(Snapshots::Named named);
  Task<Status> add_tree(dht::Records& then, dht::SnapshotEpoch epoch);
  // `uploads`: all of this shard that the tree has at the epoch, in order.
  Task<Status> merge(std::size_t shard, dht::SnapshotEpoch epoch, std::vector<UploadPrefix> uploads);
  // The range of an upload that the tree has at the epoch, and of one that it lacks; nothing if no snapshot has it.
  EpochRange with(EpochRange range, dht::SnapshotEpoch epoch) const;
  std::optional<EpochRange> without(EpochRange range, dht::SnapshotEpoch epoch) const;
  // Adds a change to the next batch, and commits that if it is full.
  Task<Status> write(UploadPrefix upload, std::optional<EpochRange> epochs);
  Task<Status> commit();

  Env& env_;
  dht::Records& records_;
  Snapshots& snapshots_;
  const Id directory_;
  const std::size_t uploads_max_;
  const std::optional<std::uint64_t> recoveries_ = snapshots_.recoveries();
  dht::Version fence_ = 0;  // every batch requires it, so only one indexer changes the directory's records
  std::set<dht::SnapshotEpoch> indexed_;  // of all snapshots that rely on the index
  dht::Batch batch_;
};

}  // namespace vnetfs::node

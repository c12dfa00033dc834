// The snapshots of all sealed epochs. Such an epoch gets no further snapshot, so an outdated list only keeps too much.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "node/model/schema/snapshot_index.h"

namespace vnetfs::node {

// A reference to a chunk that is gone or has changed, and the epochs that still have it.
struct RetainedReference {
  UploadPrefix upload = 0;
  EpochRange epochs;
};

class SealedSnapshots {
 public:
  // A directory and an epoch. Several names may stand for them.
  using Snapshot = std::pair<Id, dht::SnapshotEpoch>;
  // For ChunkRecord::held_by. A collision only keeps a chunk for longer.
  static std::uint64_t hash_of(const Snapshot& snapshot);

  // No epoch is sealed.
  SealedSnapshots() = default;
  // `indexed`: all snapshots up to the epoch `sealed`, and whether the index has their files after these recoveries.
  SealedSnapshots(dht::SnapshotEpoch sealed, std::map<Snapshot, bool> indexed, std::uint64_t recoveries);

  bool is_indexed(const Snapshot& snapshot) const;
  bool contains(std::uint64_t hash) const { return hashes_.contains(hash); }
  // Whether all epochs with these references are sealed, and all their snapshots are indexed.
  bool can_decide(const std::vector<RetainedReference>& references) const;
  // The latest snapshot at one of these epochs that has the upload.
  std::optional<Snapshot> latest_with(const IndexedUpload& upload, EpochRange epochs) const;

  std::uint64_t recoveries() const { return recoveries_; }
  // Changes with the contents.
  std::uint64_t digest() const { return digest_; }

 private:
  dht::SnapshotEpoch sealed_ = 0;
  std::map<Snapshot, bool> indexed_;
  std::uint64_t recoveries_ = 0, digest_ = 0;
  std::set<dht::SnapshotEpoch> unindexed_;  // epochs with such a snapshot
  std::set<std::uint64_t> hashes_;
};

}  // namespace vnetfs::node

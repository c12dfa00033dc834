#include "node/server/scan/sealed_snapshots.h"

#include <algorithm>

#include "base/hash.h"

namespace vnetfs::node {

std::uint64_t SealedSnapshots::hash_of(const Snapshot& snapshot) {
  return xxh3(snapshot.first.bytes) + snapshot.second;
}

SealedSnapshots::SealedSnapshots(dht::SnapshotEpoch sealed, std::map<Snapshot, bool> indexed, std::uint64_t recoveries)
    : sealed_(sealed), indexed_(std::move(indexed)), recoveries_(recoveries), digest_(sealed) {
  for (const auto& [snapshot, in_index] : indexed_) {
    CHECK_MSG(snapshot.second <= sealed_, "the snapshots of an epoch are known only when it is sealed");
    hashes_.insert(hash_of(snapshot));
    if (!in_index) unindexed_.insert(snapshot.second);
    digest_ = 31 * digest_ + (in_index ? hash_of(snapshot) : ~hash_of(snapshot));
  }
}

bool SealedSnapshots::is_indexed(const Snapshot& snapshot) const {
  const auto found = indexed_.find(snapshot);
  return found != indexed_.end() && found->second;
}

bool SealedSnapshots::can_decide(const std::vector<RetainedReference>& references) const {
  return std::ranges::all_of(references, [this](const RetainedReference& reference) {
    const auto [first, last] = reference.epochs;
    return last <= sealed_ && unindexed_.lower_bound(first) == unindexed_.upper_bound(last);
  });
}

std::optional<SealedSnapshots::Snapshot> SealedSnapshots::latest_with(const IndexedUpload& upload,
                                                                      EpochRange epochs) const {
  const auto behind = indexed_.upper_bound({upload.directory, std::min(epochs.last, upload.epochs.last)});
  if (behind == indexed_.begin()) return std::nullopt;
  const Snapshot& latest = std::prev(behind)->first;
  if (latest < Snapshot(upload.directory, std::max(epochs.first, upload.epochs.first))) return std::nullopt;
  return latest;
}

}  // namespace vnetfs::node

#include "node/server/scan/version_history.h"

#include <algorithm>
#include <limits>

namespace vnetfs::node {

namespace {
constexpr int kPrecision = 16;
// Greater ages are never needed.
constexpr Duration kAgeMax = std::chrono::hours(24 * 8);
}  // namespace

void VersionHistory::record(Instant now, dht::Version version) {
  // A lower version belongs to another history of the partition.
  if (!seen_.empty() && seen_.back().version > version) seen_.clear();
  if (!seen_.empty() && seen_.back().version == version) return;
  std::vector<Seen> kept;
  kept.reserve(seen_.size() + 1);
  for (std::size_t i = 0; i < seen_.size(); ++i) {
    // Remove a sample if its neighbours are close enough to each other, or if a later one is old enough for all ages.
    const bool last = i + 1 == seen_.size();
    const Instant next = last ? now : seen_[i + 1].at;
    bool between = !last && !kept.empty() && (next - kept.back().at) * kPrecision <= now - next;
    bool too_old = !last && now - next >= kAgeMax;
    if (!between && !too_old) kept.push_back(seen_[i]);
  }
  kept.push_back({now, version});
  seen_ = std::move(kept);
}

dht::Version VersionHistory::unchanged_for(Duration age, Instant now) const {
  if (age <= Duration(0)) return std::numeric_limits<dht::Version>::max();
  auto later = std::ranges::upper_bound(seen_, now - age, {}, &Seen::at);
  return later == seen_.begin() ? 0 : std::prev(later)->version;
}

}  // namespace vnetfs::node

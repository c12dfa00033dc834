// Which nodes and tenants have little free space, as members announce. Their deleted chunks are erased sooner.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <vector>

#include "base/clock.h"
#include "base/id.h"
#include "node/model/schema/chunk_record.h"

namespace vnetfs::node {

// Space is scarce below this share of the capacity, in thousandths.
inline constexpr std::uint32_t kScarcePermille = 200;
// The grace period falls to the shortest one when only this much is free.
inline constexpr std::uint32_t kNearlyNothingPermille = 50;
inline constexpr Duration kShortestGrace = seconds(30);

// The grace period for deleted chunks on a node with this much free space, if it is `full` with enough space.
inline Duration shortened_grace(Duration full, std::uint32_t free_permille) {
  if (free_permille >= kScarcePermille || full <= kShortestGrace) return full;
  const std::uint32_t above = free_permille - std::min(free_permille, kNearlyNothingPermille);
  return kShortestGrace + (full - kShortestGrace) / (kScarcePermille - kNearlyNothingPermille) * above;
}

class FreeSpace {
 public:
  // How long an announcement is valid; nodes repeat it more often.
  static constexpr Duration kValid = seconds(30);

  // `clock` must outlive it.
  explicit FreeSpace(const Clock& clock) : clock_(clock) {}
  void note(const NodeId& node, std::uint32_t free_permille) {
    nodes_.erase(node);
    if (free_permille >= kScarcePermille) return;
    nodes_[node] = Announced{free_permille, clock_.now() + kValid};
    for (const auto& observer : observers_) observer();
  }
  // Calls the observer for each announcement of scarce space. The end of scarcity is not announced.
  void on_scarce(std::function<void()> observer) { observers_.push_back(std::move(observer)); }
  // The grace period of a deleted chunk: that of the holder with the least free space.
  Duration grace(const std::vector<Holder>& holders, Duration full) const {
    std::uint32_t least = kScarcePermille;
    if (!nodes_.empty())
      for (const Holder& holder : holders) least = std::min(least, permille(holder.node));
    return shortened_grace(full, least);
  }
  // The deleted chunks of the tenant with this tag have at most this grace period, for the next scans.
  void shorten_for(std::uint64_t tenant, Duration grace);
  // Whether writes of this tenant, or of any, wait for garbage to be erased.
  bool is_awaited_by(TenantTag tenant) const;
  bool is_awaited() const { return shortest_grace(kShortestGrace) == Duration(0); }
  // By its holders and its tenant.
  Duration grace_of(const ChunkRecord& chunk, Duration full) const;
  Duration shortest_grace(Duration full) const;
  std::uint32_t permille(const NodeId& node) const {
    auto known = nodes_.find(node);
    return known == nodes_.end() || clock_.now() >= known->second.until ? kScarcePermille : known->second.permille;
  }
  // The value of the node with the least free space.
  std::uint32_t least() const {
    std::uint32_t least = kScarcePermille;
    for (const auto& [node, announced] : nodes_) least = std::min(least, permille(node));
    return least;
  }

 private:
  struct Announced {
    std::uint32_t permille = 0;
    Instant until{};
  };
  const Clock& clock_;
  std::map<NodeId, Announced> nodes_;
  std::map<std::pair<std::uint64_t, Duration>, Instant> tenants_;  // until when each has each grace period
  std::vector<std::function<void()>> observers_;
};

}  // namespace vnetfs::node

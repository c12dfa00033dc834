#include "dht/heartbeat/peer_selection.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace vnetfs::dht {

namespace {
constexpr std::size_t kNeighboursEachWay = 2;
constexpr std::size_t kRandoms = 2, kRandomsMax = 4;
constexpr Duration kRandomPeersPeriod = seconds(60);
constexpr Duration kNewcomer = seconds(1);

std::uint64_t distance_after(const NodeId& from, const NodeId& to) { return to.prefix() - from.prefix(); }

// Distance and directory index, nearest first.
using Nearest = std::vector<std::pair<std::uint64_t, std::size_t>>;

bool among_nearest(const Nearest& nearest, std::uint64_t distance) {
  return nearest.size() < kNeighboursEachWay || distance < nearest.back().first;
}

void keep_nearest(Nearest& nearest, std::uint64_t distance, std::size_t index) {
  if (!among_nearest(nearest, distance)) return;
  nearest.emplace_back(distance, index);
  std::sort(nearest.begin(), nearest.end());
  if (nearest.size() > kNeighboursEachWay) nearest.pop_back();
}
}  // namespace

void PeerSelection::start(Instant now) {
  outdated_ = true;
  randoms_until_ = now + kRandomPeersPeriod;
  newcomer_until_ = now + kNewcomer;
}

void PeerSelection::set_partners(std::vector<NodeId> partners) {
  partners_ = std::set<NodeId>(partners.begin(), partners.end());
  partners_.erase(self_);
  outdated_ = true;
}

bool PeerSelection::due(Instant now) const {
  return outdated_ || (topology_ == Topology::ring && now >= randoms_until_);
}

bool PeerSelection::may_select(const NodeId& id) const {
  if (topology_ == Topology::all_to_all || partners_.contains(id)) return true;
  return distance_after(self_, id) <= reach_after_ || distance_after(id, self_) <= reach_before_;
}

bool PeerSelection::add_random(const NodeId& id) { return topology_ == Topology::ring && randoms_.insert(id).second; }

bool PeerSelection::lives(const NodeId& id) const {
  return directory_.health(id) != Health::dead && is_member(directory_.membership_state(id));
}

PeerSelection::Selected PeerSelection::select(Instant now) {
  const bool newcomer = topology_ == Topology::ring && now < newcomer_until_;
  outdated_ = newcomer;
  Selected selected{.watched = partners_};
  std::erase_if(selected.watched, [this](const NodeId& id) { return !lives(id); });
  if (topology_ == Topology::all_to_all) {
    for (std::size_t index = 0; index < directory_.size(); ++index)
      if (directory_.lives_at(index) && directory_.id_at(index) != self_)
        selected.watched.insert(directory_.id_at(index));
  } else if (newcomer) {
    selected.random = randoms_;
  } else {
    add_neighbours(selected);
    selected.random = choose_random(now);
  }
  for (const NodeId& id : selected.random)
    if (!randoms_.contains(id)) selected.drawn.insert(id);
  randoms_ = selected.random;
  return selected;
}

void PeerSelection::add_neighbours(Selected& selected) {
  Nearest after, before;
  for (std::size_t index = 0; index < directory_.size(); ++index) {
    const NodeId& id = directory_.id_at(index);
    std::uint64_t ahead = distance_after(self_, id), behind = distance_after(id, self_);
    if (!among_nearest(after, ahead) && !among_nearest(before, behind)) continue;
    if (!directory_.lives_at(index) || id == self_) continue;
    keep_nearest(after, ahead, index);
    keep_nearest(before, behind, index);
  }
  auto reach = [](const Nearest& side) {
    return side.size() < kNeighboursEachWay ? std::numeric_limits<std::uint64_t>::max() : side.back().first;
  };
  reach_after_ = reach(after);
  reach_before_ = reach(before);
  for (const Nearest* side : {&after, &before}) {
    if (!side->empty()) selected.nearest.insert(directory_.id_at(side->front().second));
    for (const auto& [distance, index] : *side) selected.watched.insert(directory_.id_at(index));
  }
}

// Keeps the random members and replaces one from time to time.
std::set<NodeId> PeerSelection::choose_random(Instant now) {
  std::set<NodeId> chosen = randoms_;
  std::erase_if(chosen, [this](const NodeId& id) { return !lives(id); });
  auto drop_one = [&] {
    chosen.erase(std::next(chosen.begin(), static_cast<std::ptrdiff_t>(random_.below(chosen.size()))));
  };
  if (now >= randoms_until_) {
    if (!chosen.empty()) drop_one();
    randoms_until_ =
        now + kRandomPeersPeriod / 2 + Duration(random_.below(static_cast<std::uint64_t>(kRandomPeersPeriod.count())));
  }
  // Members that were compared with are added for a while.
  while (chosen.size() > kRandomsMax) drop_one();
  if (chosen.size() >= kRandoms) return chosen;
  for (const Member& it : sample_alive(directory_, self_, kRandoms, random_))
    if (chosen.size() < kRandoms) chosen.insert(it.id);
  return chosen;
}

}  // namespace vnetfs::dht

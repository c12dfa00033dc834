#include "dht/ring/ring.h"

#include <algorithm>
#include <array>
#include <limits>
#include <map>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "dht/ring/draw.h"

namespace vnetfs::dht {

namespace {
// Precision of weights: a thousandth.
constexpr int kScaleBits = 10;
// Nodes with less than 1/32,768 of the largest weight count as if they had that much: scores of up to 2^38 must not
// overflow.
constexpr std::uint64_t kScaleMax = std::uint64_t(1) << 25;
// -log2(u) >= (1 - u) / ln 2, since -ln(u) >= 1 - u. Slightly less than 1 / ln 2, in units of 2^-16.
constexpr std::uint64_t kBoundFactor = 94'540;
// first_limit() divides the first nodes into this many groups, and works for as many copies.
constexpr std::size_t kGroups = 8;
constexpr std::size_t kFirstNodes = 128;
static_assert(kFirstNodes % kGroups == 0);

// A lower bound of the node's score, without a logarithm.
inline std::uint64_t bound_of(std::uint64_t uniform, std::uint64_t factor) { return (~uniform >> 32) * factor; }
}  // namespace

void Ring::Lanes::add(std::uint64_t seed, std::uint64_t scale) {
  seeds.push_back(seed);
  scales.push_back(scale);
  bounds.push_back((scale * kBoundFactor) >> 16);
}

Ring::Ring(std::vector<RingNode> nodes) : nodes_(std::move(nodes)) {
  std::erase_if(nodes_, [](const RingNode& node) { return node.weight == 0; });
  std::sort(nodes_.begin(), nodes_.end(), [](const RingNode& a, const RingNode& b) { return a.id < b.id; });
  std::uint64_t largest = 1;
  for (const RingNode& node : nodes_) largest = std::max(largest, node.weight);
  std::map<std::uint64_t, std::uint64_t> zones, machines, disks;
  auto number = [](auto& numbers, std::uint64_t domain) {
    return numbers.emplace(domain, numbers.size()).first->second;
  };
  for (const RingNode& node : nodes_) {
    auto scale = (static_cast<unsigned __int128>(largest) << kScaleBits) / node.weight;
    lanes_.add(xxh3(node.id.bytes), static_cast<std::uint64_t>(std::min<unsigned __int128>(scale, kScaleMax)));
    const net::FailureDomains at = domains_of(node.id, node.location);
    digest_ += xxh3(node.id.bytes, node.weight + at.zone + at.machine + at.disk);
    const std::string& name = node.location.disk_class;
    if (!name.empty() && !has_class(name)) classes_.insert(std::ranges::lower_bound(classes_, name), name);
    if (!name.empty()) digest_ += xxh3(as_bytes(name), node.id.prefix());
    uniform_ = uniform_ && name == nodes_.front().location.disk_class && !node.location.read_only;
    domains_.push_back({number(zones, at.zone), number(machines, at.machine), number(disks, at.disk)});
  }
  counts_ = {zones.size(), machines.size(), disks.size()};
}

namespace {
template <class Candidate>
void insert_sorted(const Candidate& candidate, std::size_t count, Candidate* candidates, std::size_t& found) {
  std::size_t slot = count - 1;
  if (found < count) {
    slot = found++;
  } else if (!(candidate < candidates[slot])) {
    return;
  }
  for (; slot > 0 && candidate < candidates[slot - 1]; --slot) candidates[slot] = candidates[slot - 1];
  candidates[slot] = candidate;
}
}  // namespace

// An upper bound for the scores of the `count` best nodes, found without unpredictable branches: scores the node with
// the smallest lower bound in each group and returns the `count`-th lowest score. Few other nodes are below it.
std::uint64_t Ring::first_limit(const Position& position, std::size_t count, std::uint64_t* bounds,
                                std::size_t nodes) const {
  // The lowest bits of a bound hold the node's index.
  constexpr std::uint64_t kIndexMask = kFirstNodes - 1;
  std::array<std::uint64_t, kGroups> smallest;
  smallest.fill(std::numeric_limits<std::uint64_t>::max());
  for (std::size_t i = 0; i < nodes; i += kGroups)
    for (std::size_t group = 0; group < kGroups; ++group) {
      std::size_t node = i + group;
      std::uint64_t bound = bound_of(uniform_draw(lanes_.seeds[node], position), lanes_.bounds[node]);
      bounds[node] = bound;
      smallest[group] = std::min(smallest[group], (bound & ~kIndexMask) | node);
    }
  std::array<std::uint64_t, kGroups> costs;
  for (std::size_t group = 0; group < kGroups; ++group) {
    std::size_t node = smallest[group] & kIndexMask;
    costs[group] = exponential(uniform_draw(lanes_.seeds[node], position)) * lanes_.scales[node];
  }
  std::nth_element(costs.begin(), costs.begin() + static_cast<std::ptrdiff_t>(count - 1), costs.end());
  return costs[count - 1];
}

// The `count` lowest scores, sorted. Their lower bounds exclude most nodes.
std::size_t Ring::best(const Position& position, std::size_t count, Candidate* candidates) const {
  std::size_t found = 0;
  std::uint64_t limit = std::numeric_limits<std::uint64_t>::max();
  auto take = [&](std::uint64_t uniform, std::uint32_t i) {
    insert_sorted(Candidate{exponential(uniform) * lanes_.scales[i], i}, count, candidates, found);
    if (found == count) limit = std::min(limit, candidates[count - 1].cost);
  };
  std::uint32_t first = 0;
  auto nodes = static_cast<std::uint32_t>(std::min(nodes_.size(), kFirstNodes) / kGroups * kGroups);
  if (count <= kGroups && nodes >= 2 * kGroups) {
    std::array<std::uint64_t, kFirstNodes> bounds;
    limit = first_limit(position, count, bounds.data(), nodes);
    for (; first < nodes; ++first)
      if (bounds[first] <= limit) take(uniform_draw(lanes_.seeds[first], position), first);
  }
  for (std::uint32_t i = first; i < nodes_.size(); ++i) {
    std::uint64_t uniform = uniform_draw(lanes_.seeds[i], position);
    if (bound_of(uniform, lanes_.bounds[i]) <= limit) take(uniform, i);
  }
  return found;
}

// Each copy goes to the machine with the fewest copies so far, then to the zone with the fewest, then to the best
// rank, then to the best score.
template <class Rank>
std::size_t Ring::best_spread(const Position& position, std::size_t count, std::span<std::uint32_t> indices,
                              Rank rank) const {
  std::vector<Candidate> draws;
  draws.reserve(nodes_.size());
  for (std::uint32_t i = 0; i < nodes_.size(); ++i)
    draws.push_back(Candidate{exponential(uniform_draw(lanes_.seeds[i], position)) * lanes_.scales[i], i});
  std::vector<std::uint8_t> on_machine(machines()), in_zone(zones());
  for (std::size_t found = 0; found < count; ++found) {
    Candidate next{};
    std::size_t least = std::numeric_limits<std::size_t>::max();
    for (const Candidate& draw : draws) {
      const net::FailureDomains& at = domains_[draw.index];
      const std::size_t crowding = (on_machine[at.machine] * kOwnersMax + in_zone[at.zone]) * kOwnersMax +
                                   static_cast<std::size_t>(rank(nodes_[draw.index].location));
      if (crowding > least || (crowding == least && next < draw)) continue;
      least = crowding;
      next = draw;
    }
    indices[found] = next.index;
    const net::FailureDomains& taken = domains_[next.index];
    ++on_machine[taken.machine];
    ++in_zone[taken.zone];
    std::erase_if(draws, [&](const Candidate& draw) { return domains_[draw.index].disk == taken.disk; });
  }
  return count;
}

std::size_t Ring::owners(const Id& position, std::size_t count, std::span<std::uint32_t> indices) const {
  CHECK(count <= kOwnersMax && count <= indices.size());
  count = std::min(count, disks());
  if (count == 0) return 0;
  Position prepared(position.prefix());
  if (zones() > 1 || machines() < size())
    return best_spread(prepared, count, indices, [](const net::NodeLocation&) { return 0; });
  std::array<Candidate, kOwnersMax> candidates;
  std::size_t found = best(prepared, count, candidates.data());
  for (std::size_t i = 0; i < found; ++i) indices[i] = candidates[i].index;
  return found;
}

std::vector<NodeId> Ring::owners(const Id& position, std::size_t count) const {
  std::array<std::uint32_t, kOwnersMax> indices;
  return ids_of(std::span(indices).first(owners(position, count, indices)));
}

std::vector<NodeId> Ring::ids_of(std::span<const std::uint32_t> indices) const {
  std::vector<NodeId> ids;
  for (const std::uint32_t index : indices) ids.push_back(nodes_[index].id);
  return ids;
}

template <class Rank>
void Ring::add_owners(const Id& position, std::size_t count, Rank rank, std::vector<std::uint32_t>& chosen) const {
  CHECK(count <= kOwnersMax);
  std::vector<std::uint32_t> best(std::min(count, disks()));
  best_spread(Position(position.prefix()), best.size(), best, rank);
  for (const std::uint32_t index : best) {
    auto same_disk = [&](std::uint32_t other) { return domains_[other].disk == domains_[index].disk; };
    if (std::ranges::none_of(chosen, same_disk)) chosen.push_back(index);
  }
}

bool Ring::has_class(const std::string& disk_class) const { return std::ranges::binary_search(classes_, disk_class); }

std::vector<NodeId> Ring::owners_in(const std::string& disk_class, const Id& position, std::size_t count) const {
  if (uniform_ || !has_class(disk_class)) return owners(position, count);
  std::vector<std::uint32_t> chosen;
  for (const bool inside : {true, false}) {
    auto rank = [&](const net::NodeLocation& at) { return (at.disk_class == disk_class) != inside; };
    add_owners(position, count, rank, chosen);
  }
  return ids_of(chosen);
}

std::vector<NodeId> Ring::metadata_owners(const Id& position, std::size_t count) const {
  if (uniform_) return owners(position, count);
  auto rank = [](const net::NodeLocation& at) {
    return at.read_only ? int(kOwnersMax) - 1 : net::speed_rank(at.disk_class);
  };
  std::vector<std::uint32_t> chosen;
  add_owners(position, count, rank, chosen);
  return ids_of(chosen);
}

bool Ring::zones_too_few(std::size_t count) const {
  bool named = zones() > 1 || (zones() == 1 && !nodes_.front().location.zone.empty());
  return named && zones() < std::min(count, disks());
}

}  // namespace vnetfs::dht

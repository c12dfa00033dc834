#include "dht/ring/analysis.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <map>

#include "base/endian.h"

namespace vnetfs::dht {

namespace {

// A zone or machine that would hold this many times its share of the capacity fills up long before the others.
constexpr double kOverloaded = 1.25;

std::string percent(double share) {
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), share < 0.0995 ? "%.1f%%" : "%.0f%%", 100 * share);
  return text.data();
}

// `kind` is "Zone" or "Machine".
void warn_of_small(const Ring& ring, const std::vector<double>& share, const std::string& kind,
                   std::string net::NodeLocation::* name_of, std::vector<std::string>& warnings) {
  struct Sum {
    double capacity = 0, share = 0;  // of the total
  };
  std::map<std::string, Sum> sums;
  double total = 0;
  for (const RingNode& node : ring.nodes()) total += static_cast<double>(node.weight);
  for (std::size_t i = 0; i < ring.size(); ++i) {
    Sum& sum = sums[ring.node(i).location.*name_of];
    sum.capacity += static_cast<double>(ring.node(i).weight) / total;
    sum.share += share[i];
  }
  for (const auto& [name, sum] : sums)
    if (sum.share >= kOverloaded * sum.capacity)
      warnings.push_back(kind + " \"" + name + "\" is too small: it must hold " + percent(sum.share) +
                         " of all copies with " + percent(sum.capacity) +
                         " of the capacity, so it will be full before the others.");
}

// What some nodes gain, others lose; nothing else has to move.
double least_moved(const Ring& before, const Ring& after, std::size_t copies) {
  std::map<NodeId, double> change;
  std::vector<double> old_shares = shares(before, copies), new_shares = shares(after, copies);
  for (std::size_t i = 0; i < before.size(); ++i) change[before.node(i).id] -= old_shares[i];
  for (std::size_t i = 0; i < after.size(); ++i) change[after.node(i).id] += new_shares[i];
  double gained = 0;
  for (const auto& [id, difference] : change) gained += std::max(0.0, difference);
  return gained;
}

// Evenly spread and the same every time, so that results are reproducible.
Id sample_position(std::size_t index) {
  Id id;
  store_be64(id.bytes.data(), (static_cast<std::uint64_t>(index) + 1) * 0x9E3779B97F4A7C15);
  return id;
}

std::vector<NodeId> missing_from(const std::vector<NodeId>& list, const std::vector<NodeId>& other) {
  std::vector<NodeId> missing;
  for (const NodeId& id : list)
    if (!std::ranges::contains(other, id)) missing.push_back(id);
  return missing;
}

}  // namespace

std::vector<double> shares(const Ring& ring, std::size_t copies, std::size_t samples) {
  std::vector<double> share(ring.size(), 0);
  if (ring.size() == 0 || copies == 0) return share;
  copies = std::min(copies, kOwnersMax);
  std::array<std::uint32_t, kOwnersMax> owners;
  double each = 1.0 / (static_cast<double>(samples) * static_cast<double>(std::min(copies, ring.disks())));
  for (std::size_t i = 0; i < samples; ++i) {
    std::size_t found = ring.owners(sample_position(i), copies, owners);
    for (std::size_t k = 0; k < found; ++k) share[owners[k]] += each;
  }
  return share;
}

std::vector<std::string> placement_warnings(const Ring& ring, std::size_t copies) {
  std::vector<std::string> warnings;
  if (copies < 2) return warnings;
  if (ring.zones_too_few(copies))
    warnings.push_back(
        std::to_string(copies) + " copies must share a zone: there " +
        (ring.zones() == 1 ? "is only one zone" : "are only " + std::to_string(ring.zones()) + " zones") +
        ". If one zone fails, more than one copy is unavailable.");
  const auto unnamed = std::ranges::count_if(ring.nodes(), [](const RingNode& it) { return it.location.zone.empty(); });
  if (ring.zones() > 1 && unnamed > 0)
    warnings.push_back(std::to_string(unnamed) + (unnamed == 1 ? " node has" : " nodes have") +
                       " no zone although others do. Together they count as one zone.");
  const std::vector<double> share = shares(ring, copies);
  const std::size_t before = warnings.size();
  warn_of_small(ring, share, "Zone", &net::NodeLocation::zone, warnings);
  // The machines of a small zone would only repeat the warning.
  if (warnings.size() == before) warn_of_small(ring, share, "Machine", &net::NodeLocation::machine, warnings);
  return warnings;
}

RingPreview preview_bytes(const Ring& before, const Ring& after, std::size_t copies, std::uint64_t stored,
                          std::size_t samples) {
  std::map<std::pair<NodeId, NodeId>, std::size_t> counts;
  std::size_t total = 0, moved = 0;
  for (std::size_t i = 0; i < samples; ++i) {
    Id position = sample_position(i);
    std::vector<NodeId> old_owners = before.owners(position, copies), new_owners = after.owners(position, copies);
    std::vector<NodeId> gone = missing_from(old_owners, new_owners), come = missing_from(new_owners, old_owners);
    total += new_owners.size();
    moved += come.size();
    // If a copy replaces none (there were too few nodes for all copies before), it is copied from the first owner.
    for (std::size_t k = 0; k < come.size() && !old_owners.empty(); ++k)
      ++counts[{k < gone.size() ? gone[k] : old_owners.front(), come[k]}];
  }
  auto share = [total](std::size_t count) {
    return total == 0 ? 0 : static_cast<double>(count) / static_cast<double>(total);
  };
  auto bytes = [&](std::size_t count) {
    return static_cast<std::uint64_t>(std::llround(share(count) * static_cast<double>(stored)));
  };
  RingPreview result{.moved = bytes(moved), .share = share(moved), .ideal = least_moved(before, after, copies)};
  for (const auto& [nodes, count] : counts) result.moves.push_back({nodes.first, nodes.second, bytes(count)});
  std::ranges::stable_sort(result.moves, std::greater(),
                           [&counts](const RingPreview::Move& move) { return counts.at({move.from, move.to}); });
  std::vector<std::string> now = placement_warnings(before, copies);
  for (std::string& warning : placement_warnings(after, copies))
    if (!std::ranges::contains(now, warning)) result.warnings.push_back(std::move(warning));
  if (after.machines() < std::min(copies, before.machines()) || after.disks() < std::min(copies, before.disks()))
    result.warnings.push_back("Too few machines or disks would remain for " + std::to_string(copies) +
                              " copies. Add another one first.");
  return result;
}

Ring with_node(const Ring& ring, RingNode node) {
  std::vector<RingNode> nodes = ring.nodes();
  std::erase_if(nodes, [&node](const RingNode& other) { return other.id == node.id; });
  nodes.push_back(std::move(node));
  return Ring(std::move(nodes));
}

Ring without_node(const Ring& ring, const NodeId& id) {
  std::vector<RingNode> nodes = ring.nodes();
  std::erase_if(nodes, [&id](const RingNode& other) { return other.id == id; });
  return Ring(std::move(nodes));
}

}  // namespace vnetfs::dht

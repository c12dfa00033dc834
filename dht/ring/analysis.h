// What a ring means for the operator: the share of each node, the data that a change would move, and problems with
// zones and machines.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "dht/ring/ring.h"

namespace vnetfs::dht {

// The share of all copies that each node would hold, in the ring's order; the sum is 1. Estimated from a fixed set of
// sample positions, so results are reproducible.
std::vector<double> shares(const Ring& ring, std::size_t copies, std::size_t samples = 20'000);

// Warnings for the operator, as complete sentences: copies must share a zone; some nodes have no zone while others do;
// a zone or machine will be full long before the others. Empty if there is none.
std::vector<std::string> placement_warnings(const Ring& ring, std::size_t copies);

// The effect of a change of the ring, in bytes. `stored` is the current size of all copies.
struct RingPreview {
  struct Move {
    NodeId from;
    NodeId to;
    std::uint64_t bytes = 0;
  };
  std::uint64_t moved = 0;
  double share = 0;  // of all stored bytes
  // The lower bound for any placement rule: the sum of what nodes gain in fair share.
  double ideal = 0;
  std::vector<Move> moves;            // largest first
  std::vector<std::string> warnings;  // those of placement_warnings() that the change would add
};
RingPreview preview_bytes(const Ring& before, const Ring& after, std::size_t copies, std::uint64_t stored,
                          std::size_t samples = 50'000);

// The ring after a node joined (replacing an entry with the same id) or left.
Ring with_node(const Ring& ring, RingNode node);
Ring without_node(const Ring& ring, const NodeId& id);

}  // namespace vnetfs::dht

// Formats the output of `vortex ring`: a drawing of the ring, and the share, zone and weight of each node.
#pragma once

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "dht/ring/analysis.h"

namespace vnetfs {

struct RingNodeView {
  NodeId id;
  std::string address;
  std::string name;
  net::NodeLocation location;
  std::uint64_t weight = 0;  // its capacity; 0 if no data is placed on it
  std::uint64_t used = 0;
  bool alive = true;
};

struct RingView {
  std::vector<RingNodeView> nodes;
  std::size_t copies = 3;
  std::uint64_t stored = 0;  // bytes of all copies
};

struct RingStyle {
  std::size_t rows = 17;       // height of the drawing
  std::size_t nodes_max = 40;  // rows of the table; further nodes are only counted
  bool color = false;
};

dht::Ring ring_of(const RingView& view);

// The nodes that --with [COUNTx]SIZE[,ZONE][,machine=NAME] adds.
Result<std::vector<dht::RingNode>> planned_nodes(const std::string& text, const RingView& view);

// A circle in which each machine, or each node of the only machine, has an arc in proportion to its share, ordered by
// zone; then tables of the nodes, machines and zones, and warnings.
std::string ring_text(const RingView& view, const RingStyle& style);
// copies, stored, nodes[]{id, name, machine, address, zone, weight, used, alive, share}, zones[]{zone, nodes, capacity,
// share}, machines[]{machine, nodes, capacity, share}, warnings[].
nlohmann::json ring_json(const RingView& view);

// The data that a change of the nodes would move. `before` has the names of the existing nodes. More than `moves_max`
// moves are added up by machine.
std::string preview_text(const dht::RingPreview& preview, const RingView& before, std::size_t moves_max = 20);
// moved, share, ideal, moves[]{from, to, bytes}, warnings[].
nlohmann::json preview_json(const dht::RingPreview& preview);

}  // namespace vnetfs

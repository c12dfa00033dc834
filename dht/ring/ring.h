// The ring: decides which nodes should store a chunk, as a pure function of the nodes' ids, weights and locations.
//
// It uses weighted rendezvous hashing: each node has a pseudorandom score for each position, and the lowest scores own
// it. Scores are exponentially distributed with the weight as rate, so each node's share is proportional to its weight,
// and a new node takes over just its share, evenly from all others. See docs/design/ring.md.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/id.h"
#include "net/messages/location.h"

namespace vnetfs::dht {

struct Position;

inline constexpr std::size_t kOwnersMax = 32;

struct RingNode {
  NodeId id;
  std::uint64_t weight = 1;  // its capacity; 0: owns nothing
  net::NodeLocation location;
};

class Ring {
 public:
  Ring() = default;
  // In any order; ids must be distinct.
  explicit Ring(std::vector<RingNode> nodes);

  std::size_t size() const { return nodes_.size(); }
  std::size_t zones() const { return counts_.zone; }
  std::size_t machines() const { return counts_.machine; }
  std::size_t disks() const { return counts_.disk; }
  // Equal for equal rings.
  std::uint64_t digest() const { return digest_; }
  const std::vector<RingNode>& nodes() const { return nodes_; }
  const RingNode& node(std::size_t index) const { return nodes_[index]; }

  // The first `count` owners of the position, best first: on as many machines and in as many zones as possible, and
  // beyond that spread evenly. No two share a disk, so there are fewer if there are fewer disks. Returns the number
  // written to `indices`.
  std::size_t owners(const Id& position, std::size_t count, std::span<std::uint32_t> indices) const;
  std::vector<NodeId> owners(const Id& position, std::size_t count) const;
  // The same spread, on disks of this class wherever the spread leaves a choice. Up to `count` more nodes follow, to
  // which the class overflows. Like owners() if no disk has the class.
  std::vector<NodeId> owners_in(const std::string& disk_class, const Id& position, std::size_t count) const;
  // The same spread, on the fastest disks that are not read-only.
  std::vector<NodeId> metadata_owners(const Id& position, std::size_t count) const;
  // Sorted.
  const std::vector<std::string>& classes() const { return classes_; }
  bool has_class(const std::string& disk_class) const;

  // Must `count` copies share a zone, although zones are configured?
  bool zones_too_few(std::size_t count) const;

 private:
  struct Candidate {
    std::uint64_t cost;
    std::uint32_t index;
    bool operator<(const Candidate& other) const {
      return cost != other.cost ? cost < other.cost : index < other.index;
    }
  };
  // Precomputed values of several nodes, stored as parallel arrays.
  struct Lanes {
    std::vector<std::uint64_t> seeds;
    std::vector<std::uint64_t> scales;  // factor for the draw: largest weight divided by this weight, in units of 2^-10
    std::vector<std::uint64_t> bounds;  // the same for the lower bound, which needs no logarithm
    void add(std::uint64_t seed, std::uint64_t scale);
  };
  std::size_t best(const Position& position, std::size_t count, Candidate* candidates) const;
  std::uint64_t first_limit(const Position& position, std::size_t count, std::uint64_t* bounds,
                            std::size_t nodes) const;
  // `rank` of a node's location is below kOwnersMax, and lower for preferred nodes.
  template <class Rank>
  std::size_t best_spread(const Position& position, std::size_t count, std::span<std::uint32_t> indices,
                          Rank rank) const;
  // Appends the owners whose disks are not in `chosen` yet.
  template <class Rank>
  void add_owners(const Id& position, std::size_t count, Rank rank, std::vector<std::uint32_t>& chosen) const;
  std::vector<NodeId> ids_of(std::span<const std::uint32_t> indices) const;

  std::vector<RingNode> nodes_;               // sorted by id, so that equal directories produce equal rings
  Lanes lanes_;                               // in the order of nodes_
  std::vector<net::FailureDomains> domains_;  // of nodes_[i], numbered from 0
  net::FailureDomains counts_;                // how many there are
  std::vector<std::string> classes_;
  bool uniform_ = true;  // all nodes have one class, and none is read-only
  std::uint64_t digest_ = 0;
};

}  // namespace vnetfs::dht

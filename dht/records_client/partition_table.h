// A cache of the locations of partitions. Entries may be outdated: a node that does not lead a partition responds with
// a newer location.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "dht/partition/key_space.h"
#include "net/messages/records.h"
#include "net/peers.h"

namespace vnetfs::dht {

// The address of a node, if known.
using AddressOf = std::function<std::optional<Address>(const NodeId&)>;

class PartitionTable {
 public:
  // Members of one partition; larger lists are rejected.
  static constexpr std::size_t kMembersMax = 32;

  explicit PartitionTable(std::uint32_t partitions = 0) : partitions_(partitions) {}

  // The number of partitions; 0 while unknown.
  std::uint32_t partitions() const { return partitions_; }
  // The number of a cluster never changes. False if it is invalid or differs from the known one.
  bool set_partitions(std::uint32_t partitions);

  // The partition was recovered: locations of earlier epochs are forgotten, and ignored from now on.
  void require_epoch(PartitionNumber partition, std::uint32_t epoch);
  // True if it was new.
  bool learn(const net::PartitionLocation& location);
  const net::PartitionLocation* find(PartitionNumber partition) const;
  std::vector<net::PartitionLocation> all() const;
  // A member did not respond. It is tried last, and in this term not considered leader on the word of others.
  void doubt(PartitionNumber partition, const NodeId& member);
  // This member responded as the leader.
  void confirm(PartitionNumber partition, const NodeId& leader);
  // Removes an entry that has proven useless.
  void forget(PartitionNumber partition) { locations_.erase(partition); }
  // The next member to ask, except those in `asked`: the leader, then voters, then learners. None if all were asked.
  std::optional<net::Target> next_target(PartitionNumber partition, const std::vector<NodeId>& asked,
                                         const AddressOf& address_of) const;

 private:
  std::uint32_t partitions_;
  struct Known {
    net::PartitionLocation location;
    std::optional<NodeId> doubted;
  };
  std::map<PartitionNumber, Known> locations_;
  std::map<PartitionNumber, std::uint32_t> least_epochs_;
};

}  // namespace vnetfs::dht

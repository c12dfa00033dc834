// Decides from what the nodes report whether a partition has a majority, and from which replica it would be rebuilt.
// Pure functions.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "net/messages/recovery.h"

namespace vnetfs::node {

struct Survey {
  std::map<NodeId, net::SurveyReplicasResponse> responses;
  std::vector<net::AbsentNode> absent;

  // The latest recovery of the partition that any node knows.
  std::optional<net::Recovery> latest_recovery(std::uint32_t partition) const;
  // The highest epoch of its recoveries and replicas.
  std::uint32_t latest_epoch(std::uint32_t partition) const;
  std::vector<net::SurveyedReplica> replicas_of(std::uint32_t partition) const;
};

// Nothing if the replicas that respond have a leader or can elect one, and one of them can read all its tables.
// `partitions`: their number in the cluster. At
// least one node must have responded.
std::optional<net::PartitionForecast> forecast_of(const Survey& survey, std::uint32_t partition,
                                                  std::uint32_t partitions);

}  // namespace vnetfs::node

// The sizes of metadata partitions, as far as this node knows them: it counts the records of its own replicas, and asks
// the leaders of other partitions from time to time.
#pragma once

#include <map>

#include "base/env.h"
#include "base/task_group.h"
#include "dht/groups/host.h"
#include "dht/records_client/partition_table.h"

namespace vnetfs::node {

class PartitionSizes {
 public:
  // A partition is crowded if it has more records than this, and more than twice the mean.
  static constexpr std::uint64_t kCrowdedFrom = 100'000;
  static bool crowded(std::uint64_t records, double mean) {
    return records > kCrowdedFrom && static_cast<double>(records) > 2 * mean;
  }

  // The arguments must outlive it.
  PartitionSizes(Env& env, dht::groups::Host& host, net::Peers& peers, const dht::PartitionTable& table)
      : env_(env), host_(host), peers_(peers), table_(table), group_(env.loop()) {}
  Task<void> stop() { return group_.stop(); }

  // The size of an unknown partition is requested, and until then considered normal.
  bool crowded(dht::PartitionNumber partition);

 private:
  std::optional<std::uint64_t> counted(dht::PartitionNumber partition) const;
  void request(dht::PartitionNumber partition);
  Task<void> ask(net::Target leader);
  double mean();

  Env& env_;
  dht::groups::Host& host_;
  net::Peers& peers_;
  const dht::PartitionTable& table_;
  std::map<dht::PartitionNumber, std::uint64_t> reported_;
  std::map<NodeId, Instant> asked_;  // leaders that are not asked again before this time
  double mean_ = 0;
  Instant mean_until_{};
  TaskGroup group_;
};

}  // namespace vnetfs::node

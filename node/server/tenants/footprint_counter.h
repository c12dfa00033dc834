// Counts the footprint of a tenant. Each member reports the totals of the partitions that it leads, and the chunks that
// it has taken and that are in no total yet.
#pragma once

#include <map>
#include <memory>

#include "base/lru_cache.h"
#include "base/task_group.h"
#include "dht/cluster/membership.h"
#include "net/messages/tenants.h"
#include "node/server/scan/free_space.h"
#include "node/server/scan/led_records.h"
#include "node/server/tenants/unrecorded_chunks.h"

namespace vnetfs::node {

// The latest figures of all members. Those of a partition stay while it has no leader.
class CountedFootprint {
 public:
  void take(const net::CountFootprintResponse& response);
  void forget_members_except(const std::function<bool(const NodeId&)>& stays);
  std::uint64_t bytes() const;
  // Whether each of so many partitions has been reported at some time.
  bool covers(std::size_t partitions) const;

  std::optional<std::uint64_t> least;   // of what members have reported as such in the last count
  std::optional<NodeId> first_counter;  // the least id of those members

 private:
  std::vector<std::optional<std::uint64_t>> partitions_;
  std::map<NodeId, std::uint64_t> unrecorded_;
};

class FootprintCounter {
 public:
  // The arguments must outlive it.
  FootprintCounter(net::Dispatcher& dispatcher, dht::Membership& membership, dht::groups::Host& host, FreeSpace& space,
                   UnrecordedChunks::Node node);
  Task<void> stop() { return reviews_.stop(); }

  // Members that do not respond keep their earlier figures.
  Task<void> count(net::CountFootprintRequest request, CountedFootprint& counted);

  std::shared_ptr<UnrecordedChunks> unrecorded(std::uint64_t tenant);
  void review_unrecorded(std::uint64_t tenant, bool reclaim);
  // What one of the usual number of copies counts.
  std::uint64_t share_of_copy(std::uint64_t bytes) const;
  const NodeId& self() const { return node_.id; }
  std::size_t members() const { return membership_.directory().member_count(); }

  // For CountFootprintResponse::least. May be empty.
  std::function<std::optional<std::uint64_t>(const net::CountFootprintRequest&)> least_count;

 private:
  Task<Result<net::CountFootprintResponse>> answer(net::CountFootprintRequest request);

  const UnrecordedChunks::Node node_;
  dht::Membership& membership_;
  HostRecords led_;
  FreeSpace& space_;
  LruCache<std::uint64_t, std::shared_ptr<UnrecordedChunks>> unrecorded_;
  TaskGroup reviews_;
};

}  // namespace vnetfs::node

#include "node/client/health/tolerance.h"

#include <algorithm>

#include "dht/partition/key_space.h"
#include "node/client/remote/session.h"

namespace vnetfs::node {

net::FailureTolerance tolerance_of(const dht::Spread& copies, std::size_t needed) {
  if (copies.size() <= needed) return {0, 0, 0};
  auto survived = [&](dht::Spread::Level level) {
    return static_cast<std::uint8_t>(copies.fewest_with(copies.size() - needed + 1, level) - 1);
  };
  return {survived(dht::Spread::kDisk), survived(dht::Spread::kMachine), survived(dht::Spread::kZone)};
}

dht::Ring ring_with_lost_nodes(net::ListMembersResponse members) {
  members.lost.clear();
  return ring_of(members);
}

net::FailureTolerance tolerance_of_owners(const dht::Ring& ring, std::uint32_t positions, std::size_t count,
                                          std::size_t needed) {
  std::vector<std::uint32_t> owners(count);
  net::FailureTolerance lowest;
  for (std::uint32_t position = 0; position < positions; ++position) {
    ring.owners(dht::partition_id(position, positions), count, owners);
    dht::Spread spread;
    for (std::uint32_t owner : owners) spread.add(domains_of(ring.node(owner).id, ring.node(owner).location));
    lowest.lower_to(tolerance_of(spread, needed));
  }
  return lowest;
}

net::FailureTolerance majority_tolerance(const net::ListMembersResponse& members, std::size_t replicas) {
  const dht::Ring ring = ring_with_lost_nodes(members);
  if (ring.size() == 0 || replicas == 0 || !dht::valid_partition_count(members.settings.partitions)) return {0, 0, 0};
  std::size_t voters = std::min({replicas, ring.disks(), dht::kOwnersMax});
  if (voters % 2 == 0) --voters;
  return tolerance_of_owners(ring, members.settings.partitions, voters, voters / 2 + 1);
}

}  // namespace vnetfs::node

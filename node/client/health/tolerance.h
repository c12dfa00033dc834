// How many failures data survives, from where its copies are or should be.
#pragma once

#include <cstddef>

#include "dht/ring/ring.h"
#include "dht/ring/spread.h"
#include "net/messages/admin.h"
#include "net/messages/status.h"

namespace vnetfs::node {

// `needed` of the available copies must remain.
net::FailureTolerance tolerance_of(const dht::Spread& copies, std::size_t needed);

dht::Ring ring_with_lost_nodes(net::ListMembersResponse members);
// The lowest tolerance of `count` owners at evenly spaced positions. The ring must have `count` disks.
net::FailureTolerance tolerance_of_owners(const dht::Ring& ring, std::uint32_t positions, std::size_t count,
                                          std::size_t needed);
// What a majority of so many replicas survives if all nodes are alive and all replicas are on their owners.
net::FailureTolerance majority_tolerance(const net::ListMembersResponse& members, std::size_t replicas);

}  // namespace vnetfs::node

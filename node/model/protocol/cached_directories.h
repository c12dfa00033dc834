// What nodes and clients agree on about the directories that clients keep (docs/design/leases.md).
#pragma once

#include "base/time.h"
#include "dht/raft/options.h"

namespace vnetfs::node {

// A client reads a directory again after this time.
inline constexpr Duration kDirectoryCacheTtl = seconds(120);

// How long a client may rely on what a node has said that long ago, since their clocks may differ in rate.
constexpr Duration relied_on(Duration of_node) { return of_node * 4 / 5; }
static_assert(static_cast<double>(relied_on(seconds(1)).count()) * dht::raft::kClockRateRatio <= 1e9);

}  // namespace vnetfs::node

// The doctor's findings about machines and disks that only a comparison of several nodes shows.
#pragma once

#include <vector>

#include "node/client/health/doctor.h"

namespace vnetfs::node {

// What limits the failures that the cluster survives: few machines, shared devices, one name for several hosts.
std::vector<Finding> diagnose_layout(const ClusterSummary& state);
// Disks that are much slower or fuller than comparable ones.
std::vector<Finding> compare_disks(const ClusterSummary& state);

}  // namespace vnetfs::node

// The doctor's findings about machines and disks that only a comparison of several nodes shows.
#pragma once

#include <vector>

#include "tools/commands/doctor.h"

namespace vnetfs {

// What limits the failures that the cluster survives: few machines, shared devices, one name for several hosts.
std::vector<Finding> diagnose_layout(const remote::ClusterState& state);
// Disks that are much slower or fuller than comparable ones.
std::vector<Finding> compare_disks(const remote::ClusterState& state);

}  // namespace vnetfs

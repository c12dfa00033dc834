// Finds disks that are full or read-only, and tells whether stores fail because of them.
#pragma once

#include <vector>

#include "node/client/health/doctor.h"

namespace vnetfs::node {

std::vector<Finding> diagnose_space(const ClusterSummary& state);

}  // namespace vnetfs::node

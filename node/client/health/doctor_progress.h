// Finds replicas and copies that are not in place yet, or cannot be reached.
#pragma once

#include <vector>

#include "node/client/health/doctor.h"

namespace vnetfs::node {

std::vector<Finding> diagnose_progress(const ClusterSummary& state);

}  // namespace vnetfs::node

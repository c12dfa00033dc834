// The doctor's findings about the tables, the memory and the partitions of the metadata.
#pragma once

#include <vector>

#include "node/client/health/doctor.h"

namespace vnetfs::node {

std::vector<Finding> diagnose_metadata(const ClusterSummary& state);

}  // namespace vnetfs::node

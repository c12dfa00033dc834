// The doctor's findings about the tables, the memory and the partitions of the metadata.
#pragma once

#include <vector>

#include "tools/commands/doctor.h"

namespace vnetfs {

std::vector<Finding> diagnose_metadata(const remote::ClusterState& state);

}  // namespace vnetfs

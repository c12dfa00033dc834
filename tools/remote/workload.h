// Workloads of `vortex bench` that measure a running cluster.
#pragma once

#include <string>
#include <vector>

#include "tools/remote/load.h"
#include "tools/remote/remote.h"

namespace vnetfs::remote {

struct WorkloadOptions : LoadOptions {
  std::string file;    // an existing one for `overwrite`, instead of a temporary one
  std::string parent;  // of the temporary directory, which inherits its policy; empty: the root
};

std::vector<std::string> workloads();
// Runs in a temporary directory of the cluster, or in one that stays for `fill`. The first failure ends the run.
Task<Result<WorkloadRun>> run_workload(Remote& on, WorkloadOptions options);

}  // namespace vnetfs::remote

// Workloads of `vortex bench` that measure a running cluster.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/remote/remote.h"

namespace vnetfs::remote {

struct WorkloadOptions {
  std::string workload;
  std::optional<std::uint64_t> size;     // of each file
  std::optional<std::uint64_t> count;    // number of operations
  std::optional<std::uint64_t> clients;  // concurrent operations
  std::optional<double> seconds;         // time limit
  std::uint64_t filled = 0;              // files that earlier runs of `fill` have created
  std::string file;                      // an existing one for `overwrite`, instead of a temporary one
  std::string parent;                    // of the temporary directory, which inherits its policy; empty: the root
  std::vector<int> nodes;                // local node processes, whose processor time is measured
};

struct WorkloadRun {
  std::string workload;
  std::uint64_t clients = 0, bytes = 0, ops = 0;
  double seconds = 0;
  double p50_ms = 0, p90_ms = 0, p99_ms = 0, max_ms = 0;
  double client_cpu_s = 0, nodes_cpu_s = 0;

  double mb_s() const { return seconds > 0 ? static_cast<double>(bytes) / 1e6 / seconds : 0; }
  double ops_s() const { return seconds > 0 ? static_cast<double>(ops) / seconds : 0; }
};

std::vector<std::string> workloads();
// Runs in a temporary directory of the cluster, or in one that stays for `fill`. The first failure ends the run.
Task<Result<WorkloadRun>> run_workload(Remote& on, WorkloadOptions options);

}  // namespace vnetfs::remote

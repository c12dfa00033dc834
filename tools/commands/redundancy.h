// What replicas and erasure codes survive in a cluster if all nodes are alive and all data is on its owners.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "net/messages/admin.h"
#include "net/messages/manager_reports.h"
#include "node/model/schema/policy.h"

namespace vnetfs {

struct CodeForecast {
  net::FailureTolerance chunks, metadata;
  std::vector<std::string> warnings;
  Status spans_zones;  // `precondition_failed` if the chunks depend on one of several zones; also among the warnings
};
// The policy must have a code. `precondition_failed` if there are too few disks, or if there are several machines and
// the chunks would not survive the failure of one.
Result<CodeForecast> forecast_code(const net::ListMembersResponse& members, const node::FilePolicy& policy);

// "2 disks, or 1 machine", and zones if the cluster has any.
std::string tolerance_text(const net::FailureTolerance& tolerance, const net::ListMembersResponse& members);

}  // namespace vnetfs

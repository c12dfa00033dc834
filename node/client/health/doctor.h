// Finds problems of a cluster in the reports of its nodes, and suggests fixes. A pure function.
#pragma once

#include <string>
#include <vector>

#include "node/client/health/cluster_summary.h"

namespace vnetfs::node {

// The members as one node sees them.
struct MembershipView {
  NodeId node;
  net::ListMembersResponse members;
  std::string unreachable;  // why no connection to the node can be made; `members` is empty then
};

struct Finding {
  enum class Severity {
    note,
    pending,   // not healthy yet: the cluster is working on it
    warning,   // needs an administrator, but all nodes work and all data is in place
    degraded,  // not healthy: something has failed, and the rest stands in
    critical,  // not healthy: operations fail, or data is at risk
  };
  bool is_unhealthy() const { return severity != Severity::note && severity != Severity::warning; }

  Severity severity = Severity::warning;
  std::string problem;
  std::string fix;  // what to do about it; may be empty
};

// The most severe first. `views` add only notes and warnings, so the verdict is the same without them.
std::vector<Finding> diagnose(const ClusterSummary& state, const std::vector<MembershipView>& views);

}  // namespace vnetfs::node

// Finds problems of a cluster in the reports of its nodes, and suggests fixes. A pure function.
#pragma once

#include <string>
#include <vector>

#include "tools/remote/cluster_state.h"

namespace vnetfs {

// The members as one node sees them.
struct MembershipView {
  NodeId node;
  net::ListMembersResponse members;
  std::string unreachable;  // why no connection to the node can be made; `members` is empty then
};

struct Finding {
  enum class Severity { note, warning, critical };
  Severity severity = Severity::warning;
  std::string problem;
  std::string fix;  // what to do about it; may be empty
};

// The most severe first.
std::vector<Finding> diagnose(const remote::ClusterState& state, const std::vector<MembershipView>& views);
// The problems of all findings but notes, for commands that show the state.
std::vector<std::string> warnings_of(const remote::ClusterState& state);

}  // namespace vnetfs

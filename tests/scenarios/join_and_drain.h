// Changes of membership for scenarios that are about something else: a node joins, and another one is drained. So the
// replicas of partitions move while the workload and the faults go on.
#pragma once

#include <memory>

#include "tests/scenarios/full_node.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

class JoinAndDrain {
 public:
  // Call it before the faults begin. In half of the runs, nothing will change.
  JoinAndDrain(Run& run, ClusterPlan plan, node::AccessKeyText key);
  // Starts the new node, and an administrator who tries to drain one of the first nodes until that is accepted.
  void begin();
  // Adds what has happened to the measures of the run.
  void measure() const;

 private:
  Run& run_;
  const ClusterPlan plan_;
  const node::AccessKeyText key_;
  std::string token_;  // empty: nothing is to be done
  std::shared_ptr<bool> drained_ = std::make_shared<bool>(false);
};

}  // namespace vnetfs::sim

// In one seed of four, `all-features` mirrors its whole tree to a second cluster.
#pragma once

#include "tests/scenarios/features_cluster.h"

namespace vnetfs::sim::features {

// A function that fails reports a violation, and returns false.
class SecondSite {
 public:
  SecondSite(Run& run, const ZonedCluster& cluster) : run_(run), cluster_(cluster) {}
  bool start();
  // Both trees must become equal, and stay so when the target is promoted.
  bool verify();

 private:
  Run& run_;
  const ZonedCluster& cluster_;
  std::optional<node::SessionOptions> target_;
};

}  // namespace vnetfs::sim::features

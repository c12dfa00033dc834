// In three seeds of four, `all-features` runs with the change feed.
#pragma once

#include "tests/scenarios/features_library.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim::features {

class FeedCheck {
 public:
  FeedCheck(Run& run, LibraryActor& admin) : run_(run), admin_(admin) {}
  Task<Status> start();
  // Whichever interface has written a file, the feed must have its last version under each of its names.
  Task<Status> verify(const Model& model);

 private:
  Run& run_;
  LibraryActor& admin_;
  std::string cursor_;
};

}  // namespace vnetfs::sim::features

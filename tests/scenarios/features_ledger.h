// In two seeds of three, the whole tree of `all-features` is audited.
#pragma once

#include "tests/scenarios/features_library.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim::features {

Task<Status> start_auditing(Run& run, LibraryActor& admin);
// Whichever interface has written a file, the ledger must know its content. No file is created twice.
Task<Status> check_ledger(Run& run, LibraryActor& admin, const Model& model);

}  // namespace vnetfs::sim::features

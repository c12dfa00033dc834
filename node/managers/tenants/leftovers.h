// The trash, webhooks and mirrors refer to a tenant by its name or path, so they outlive it. A new tenant with that
// name could restore the files of the earlier one, and would send its own events and files to that one's servers.
#pragma once

#include <string>

#include "node/server/namespace/tree.h"

namespace vnetfs::node {

// `precondition_failed`, with the command that helps, while any of these exists for the name.
Task<Status> check_no_leftovers(Tree& tree, std::string tenant, Duration timeout);

}  // namespace vnetfs::node

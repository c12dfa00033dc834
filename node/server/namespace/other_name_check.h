// Implements the condition of Precondition::other_name.
#pragma once

#include "node/server/namespace/caller.h"
#include "node/server/namespace/tree.h"

namespace vnetfs::node {

// False if the caller may not write the other name of the file at `path`, so that the condition has to be ignored.
bool permits_other_name(const Caller& caller, const Path& path, std::string_view other_name);
// Adds the condition to the plan for a new name in this directory. `exists` if it does not hold now.
Task<Status> plan_other_name(Tree& tree, NamespacePlan& plan, Id directory, std::string other_name, Duration timeout);

}  // namespace vnetfs::node

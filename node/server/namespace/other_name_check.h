// Implements the condition of node/model/protocol/other_name.h.
#pragma once

#include "node/server/namespace/caller.h"
#include "node/server/namespace/tree.h"

namespace vnetfs::node {

// The other name that the attributes have; empty if there is none.
std::string other_name_in(const Attributes& attributes);
// False if the caller may not write the other name of the file at `path`, so that the condition has to be ignored.
bool permits_other_name(const Caller& caller, const Path& path, std::string_view other_name);
// Removes the condition from the attributes, if they have it.
void remove_other_name(Attributes& attributes);
// The attributes for the file at `path`, without the condition if the caller may not write the path that it names.
Attributes permitted_attributes(const Caller& caller, const Path& path, Attributes attributes);
// Adds the condition to the plan for a new name in this directory. `exists` if it does not hold now.
Task<Status> plan_other_name(Tree& tree, NamespacePlan& plan, Id directory, std::string other_name, Duration timeout);

}  // namespace vnetfs::node

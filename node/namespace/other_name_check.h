// Implements the condition of node/protocol/other_name.h.
#pragma once

#include "node/namespace/caller.h"
#include "node/namespace/tree.h"

namespace vnetfs::node {

// Removes the condition from the attributes, if they have it.
void remove_other_name(Attributes& attributes);
// The attributes for the file at `path`, without the condition if the caller may not write the path that it names.
Attributes permitted_attributes(const Caller& caller, const Path& path, Attributes attributes);
// Adds the condition to the plan for a new file in this directory, if its attributes have it. `exists` if it does not
// hold now.
Task<Status> plan_other_name(Tree& tree, NamespacePlan& plan, Id directory, const Attributes& attributes,
                             Duration timeout);

}  // namespace vnetfs::node

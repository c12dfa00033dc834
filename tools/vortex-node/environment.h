// The environment variables of vortex-node.
#pragma once

#include "base/settings.h"
#include "node/options.h"

namespace vnetfs {

// Reads VORTEX_NODE_*. Returns the names of the variables that are probably mistyped.
Result<std::vector<std::string>> read_setting_variables(Settings& settings);
// Reads VORTEX_ROOT_ACCESS_KEY, VORTEX_ROOT_SECRET_KEY, their variants with _FILE, and VORTEX_BUCKETS. Removes the
// secret from the environment, which commands for encryption keys inherit.
Status read_founding_variables(node::NodeOptions& into);

}  // namespace vnetfs

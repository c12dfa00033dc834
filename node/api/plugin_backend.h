// Runs the blocking backends of a program for its node.
#pragma once

#include <map>

#include "node/api/vortex/backends.h"
#include "node/server/tiers/backend.h"

namespace vortex {

vnetfs::node::BackendPlugins plugins_of(std::map<std::string, OpenBackend> by_scheme);

}  // namespace vortex

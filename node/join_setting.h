// The token given by --join, directly or as the name of a file.
#pragma once

#include "base/env.h"
#include "net/join_token.h"
#include "node/options.h"

namespace vnetfs::node {

// Without one, the error explains how the node can get into a cluster.
Task<Result<net::JoinToken>> read_join_token(Env& env, const NodeOptions& options);

}  // namespace vnetfs::node

// Bucket policies name paths, like all rights. A bucket that moved would leave its Deny statements behind.
#pragma once

#include "node/server/namespace/namespace.h"

namespace vnetfs::node {

// `permission_denied` if `moved` is a bucket with a policy, or a directory above one.
Task<Status> check_leaves_no_policy(Tree& tree, const Resolved& moved, Duration timeout);

}  // namespace vnetfs::node

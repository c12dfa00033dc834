// Turns on object lock for a directory and all below it.
#pragma once

#include "node/client/remote/remote_namespace.h"

namespace vnetfs::node {

// Sets the default retention of a directory. The first time, this visits all its subdirectories; if that is
// interrupted, the default is not set, and the call can be repeated. `timeout` applies to each request.
Task<Status> set_default_retention(RemoteNamespace& names, std::string path, DirectoryLock lock, Duration timeout);

}  // namespace vnetfs::node

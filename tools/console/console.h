// The console: a page for browsers at /_/, and its API at /_/api/.
#pragma once

#include "base/id.h"
#include "node/gateway/http/node_pages.h"

namespace vnetfs::console {

// For the gateway of this node. `encrypted`: it serves HTTPS.
gateway::MakePages pages(NodeId node, bool encrypted);

}  // namespace vnetfs::console

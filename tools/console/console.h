// The console: a page for browsers at /_/, and its API at /_/api/.
#pragma once

#include "base/id.h"
#include "node/gateway/http/node_pages.h"
#include "tools/console/authenticator.h"

namespace vnetfs::console {

struct ConsoleOptions {
  NodeId node;
  std::string cookie;                        // its name
  bool encrypted = false;                    // the gateway serves HTTPS
  std::shared_ptr<SessionTable> sessions{};  // of all nodes on the port; may be null
};

// For the gateway of a node.
gateway::MakePages pages(ConsoleOptions options);

}  // namespace vnetfs::console

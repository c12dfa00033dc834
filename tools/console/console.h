// The console: a page for browsers at /_/, and its API at /_/api/.
#pragma once

#include "base/id.h"
#include "node/gateway/http/node_pages.h"
#include "tools/console/oidc_options.h"

namespace vnetfs::console {

struct ConsoleOptions {
  NodeId node;
  Address address;             // at which the node accepts clients
  Metrics* metrics = nullptr;  // of the node
  std::string cookie;          // its name
  bool encrypted = false;      // the gateway serves HTTPS
  OidcOptions oidc;
};

// Returns the factory with which the gateway of a node creates the console.
gateway::MakePages pages(ConsoleOptions options, gateway::NodeAccounts accounts);

}  // namespace vnetfs::console

// Tells the user of a server, and the command line on its machine, how to connect.
#pragma once

#include <string>

#include "node/node.h"
#include "tools/vortex-node/settings.h"

namespace vnetfs {

// Lets `vortex` work without options beside a standalone server and in a container. A failure is only logged.
void leave_client_config(Log& log, const NodeSettings& settings, const node::Node& node);

// The text that follows the ready line; it begins with a line break. It contains secrets only if the standard output
// is a terminal, since any other output ends up in a log. `own_nodes`: those of this machine.
Task<std::string> describe_server(const NodeSettings& settings, node::Node& node, Address http, std::size_t own_nodes);

}  // namespace vnetfs

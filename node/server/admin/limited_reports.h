// What reports tell clients that may not read everything. A total that depends on what is stored, even a rounded one or
// a state such as "full", would tell such a client whether content that it stores existed before: it could first store
// other files until the next step is near. Chunk ids in events would tell which content exists.
#pragma once

#include "net/messages/status.h"

namespace vnetfs::node {

// Leaves out everything that is derived from the numbers of chunks, records and bytes, or from free space, and all
// events but those about nodes.
void limit(net::StatusReport& report);
// Returns only the metrics about the health of the node, from all of them in Prometheus' format.
std::string limited_metrics(std::string_view text);

}  // namespace vnetfs::node

// What the page shows all the time, as JSON text. The nodes leave out what the client's key may not see.
#pragma once

#include <string>

#include "node/client/remote/client_parts.h"

namespace vnetfs::console {

// status, nodes[] and findings[] as of the commands `status`, `nodes` and `doctor`; time_ms, replicas and problem. The
// nodes have further fields.
Task<Result<std::string>> read_overview(node::ClientParts& client);
// events[] as of `vortex events`.
Task<Result<std::string>> read_events(node::ClientParts& client);
// The history: step_s, and a list for each field of the samples.
Task<Result<std::string>> read_hour(node::ClientParts& client);
Task<Result<std::string>> read_day(node::ClientParts& client);

}  // namespace vnetfs::console

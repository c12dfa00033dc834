// Runs the nodes of a machine as child processes: see docs/guides/machines.md.
#pragma once

#include <iosfwd>

#include "tools/vortex-node/log_file.h"
#include "tools/vortex-node/settings.h"

namespace vnetfs {

// A file in the state directory that stands for --create until the cluster exists.
inline constexpr const char* kCreateRequestFile = "/create";

// Returns the exit status. `arguments` are read again on SIGHUP. The process must have one thread.
int run_supervisor(NodeSettings settings, const std::vector<std::string>& arguments, LogFiles& logs, std::ostream& out,
                   std::ostream& err);

}  // namespace vnetfs

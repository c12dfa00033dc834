// The vortex-node daemon.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include "node/server/admin/program_formats.h"

namespace vnetfs {

// Returns the exit status: 0 after SIGTERM or SIGINT, or that of the error if the node cannot start.
int run_node_program(const std::vector<std::string>& arguments, std::ostream& out, std::ostream& err,
                     const node::ProgramFormats& formats = {});

}  // namespace vnetfs

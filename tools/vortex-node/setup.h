// `vortex-node setup`: writes the configuration of the packaged service.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include "base/result.h"

namespace vnetfs {

// `arguments` are the options of vortex-node; --config names the file to write, which must not exist.
Status run_setup_command(const std::vector<std::string>& arguments, std::ostream& out);

}  // namespace vnetfs

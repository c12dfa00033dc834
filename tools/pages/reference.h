// The generated parts of docs/reference, in Markdown. scripts/reference puts them into the pages.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tools/cli/command.h"

namespace vnetfs {

// The options of vortex-node. Their help includes the default.
std::vector<cli::Flag> node_flags();

// The text of each part, by its name.
std::map<std::string, std::string> reference_parts(const std::vector<cli::Command>& commands);

}  // namespace vnetfs

// The command `salvage`.
#pragma once

#include "tools/cli/command.h"

namespace vnetfs::salvage {

cli::Command salvage_command();

}  // namespace vnetfs::salvage

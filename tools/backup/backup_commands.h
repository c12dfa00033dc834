// The commands `backup create`, `backup list`, `backup verify`, `backup prune` and `restore`.
#pragma once

#include <vector>

#include "tools/cli/command.h"

namespace vnetfs::backup {

std::vector<cli::Command> backup_commands();

}  // namespace vnetfs::backup

// Commands for the trash, for both the `vortex` program and the console.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "tools/cli/command.h"
#include "tools/remote/remote.h"

namespace vnetfs {

// How the programs that run these commands differ.
struct TrashCommandOptions {
  // Translates a local path to one in the cluster. Null: there are no local paths.
  Result<std::string> (*translate)(remote::Remote& at, const std::string& argument) = nullptr;
  // A list has only this many of the latest removals, and restoring more than `restored_max` is refused. 0: no limit.
  std::size_t listed_max = 0, restored_max = 0;
};

std::vector<cli::Command> trash_commands_with(TrashCommandOptions options);

// The command for a shell that does the same as this call of `trash restore`.
std::string restore_command_line(const std::string& path, const cli::Invocation& invocation);

}  // namespace vnetfs

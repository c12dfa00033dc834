// The commands that need nothing but a connection to the cluster. Both the `vortex` program and the console run them.
#pragma once

#include <vector>

#include "tools/cli/command.h"

namespace vnetfs {

// They take the place of the options that end in -file. No command declares them, so a password never appears on a
// command line.
inline constexpr const char* kPasswordValue = "--password";
inline constexpr const char* kOldPasswordValue = "--old-password";

// One function per command or group of related commands, each in a file of the same name.
std::vector<cli::Command> access_commands();
std::vector<cli::Command> account_commands();
std::vector<cli::Command> cluster_commands();
cli::Command doctor_command();
std::vector<cli::Command> file_commands();
cli::Command jobs_command();
std::vector<cli::Command> ledger_commands();
std::vector<cli::Command> list_commands();
std::vector<cli::Command> nodes_commands();
std::vector<cli::Command> policy_commands();
std::vector<cli::Command> removal_commands();
std::vector<cli::Command> repair_commands();
std::vector<cli::Command> retention_commands();
std::vector<cli::Command> settings_commands();
std::vector<cli::Command> tier_commands();
std::vector<cli::Command> snapshot_commands();
std::vector<cli::Command> upgrade_commands();
cli::Command where_command();

}  // namespace vnetfs

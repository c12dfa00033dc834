// The commands of the `vortex` program.
#pragma once

#include <vector>

#include "tools/cli/command.h"

namespace vnetfs {

std::vector<cli::Command> commands();

// One function per command or group of related commands, each in a file of the same name.
std::vector<cli::Command> access_commands();
std::vector<cli::Command> attribute_commands();
cli::Command bench_command();
cli::Command chunk_command();
cli::Command chunks_inspect_command();
std::vector<cli::Command> cluster_commands();
cli::Command completion_command();
std::vector<cli::Command> dev_commands();
cli::Command doctor_command();
std::vector<cli::Command> file_commands();
std::vector<cli::Command> list_commands();
cli::Command metrics_command();
std::vector<cli::Command> mount_commands();
cli::Command mounts_command();
std::vector<cli::Command> nodes_commands();
cli::Command recover_command();
std::vector<cli::Command> removal_commands();
std::vector<cli::Command> repair_commands();
std::vector<cli::Command> policy_commands();
std::vector<cli::Command> snapshot_commands();
cli::Command top_command();
std::vector<cli::Command> transfer_commands();
cli::Command version_command();
cli::Command wal_inspect_command();
cli::Command where_command();

}  // namespace vnetfs

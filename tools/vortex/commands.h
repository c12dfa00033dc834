// The commands of the `vortex` program.
#pragma once

#include <vector>

#include "tools/cli/command.h"
#include "tools/commands/shared_commands.h"

namespace vnetfs {

std::vector<cli::Command> commands();

// One function per command or group of related commands, each in a file of the same name.
std::vector<cli::Command> attribute_commands();
cli::Command bench_command();
std::vector<cli::Command> change_commands();
cli::Command chunk_command();
cli::Command chunks_inspect_command();
std::vector<cli::Command> dev_commands();
std::vector<cli::Command> ledger_proof_commands();
cli::Command metrics_command();
std::vector<cli::Command> mount_commands();
cli::Command mounts_command();
std::vector<cli::Command> policy_apply_commands();
cli::Command promote_command();
cli::Command recover_command();
cli::Command top_command();
std::vector<cli::Command> transfer_commands();
std::vector<cli::Command> webhook_commands();
std::vector<cli::Command> trash_commands();
cli::Command wal_inspect_command();

// Adds --deep to the `doctor` command.
void add_deep_check(std::vector<cli::Command>& commands);

}  // namespace vnetfs

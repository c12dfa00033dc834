// Help texts, completion scripts and the manual page, generated from the declarations of the commands.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/command.h"

namespace vnetfs::cli {

// Returns the groups in the order of their first commands.
std::vector<std::string> command_groups(const std::vector<Command>& commands);
// "vortex rm [OPTIONS] PATH..."
std::string usage(const Command& command);

struct ExitStatus {
  std::string meaning;
  std::string codes;  // names of the errors that lead to it
};
// All but 0.
std::map<int, ExitStatus> exit_statuses();

// The list of all commands, by group.
std::string help_text(const std::vector<Command>& commands);
// Usage, description and flags of one command.
std::string help_text(const Command& command);

std::string bash_completion(const std::vector<Command>& commands);
std::string zsh_completion(const std::vector<Command>& commands);

// vortex(1).
std::string man_page(const std::vector<Command>& commands);
// Escapes a text for roff.
std::string roff(std::string_view text);

}  // namespace vnetfs::cli

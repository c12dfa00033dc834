// Help texts, completion scripts and the manual page, generated from the declarations of the commands.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/command.h"

namespace vnetfs::cli {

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

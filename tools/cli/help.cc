#include "tools/cli/help.h"

#include <algorithm>
#include <utility>

#include "tools/cli/text_table.h"

namespace vnetfs::cli {

namespace {

// Two indented columns; the first is as wide as its longest entry.
std::string columns(const std::vector<std::pair<std::string, std::string>>& lines) {
  std::size_t width = 0;
  for (const auto& [left, right] : lines) width = std::max(width, text_width(left));
  std::string out;
  for (const auto& [left, right] : lines)
    out += "  " + left + std::string(width - text_width(left) + 2, ' ') + right + "\n";
  return out;
}

std::string flag_table(const std::vector<Flag>& flags) {
  std::vector<std::pair<std::string, std::string>> lines;
  for (const Flag& flag : flags) {
    std::string left = flag.letter != 0 ? std::string("-") + flag.letter + ", " : "";
    left += flag.name + (flag.value.empty() ? "" : " " + flag.value);
    lines.emplace_back(std::move(left), flag.help);
  }
  return columns(lines);
}

}  // namespace

const std::vector<Flag>& global_flags() {
  static const std::vector<Flag> flags = {
      {"--connect", "HOST:PORT,...", "connect to one of these nodes"},
      {"--key", "FILE", "authenticate with the access key in FILE"},
      {"--transport", "tls|plain", "encrypt connections or not (default: tls)"},
      {"--config", "FILE",
       "read the settings above from FILE (default: $VORTEX_CONFIG, or ~/.config/vortex/client.json)"},
      {"--timeout", "SECONDS", "wait at most SECONDS for each request (default: 30)"},
      {"--log-level", "debug|info|warn|error", "minimum level to log (default: warn)"},
      {"--json", "", "print output and errors as one JSON object"},
      {"--help", "", "show help for a command", 'h'}};
  return flags;
}

std::vector<std::string> command_groups(const std::vector<Command>& commands) {
  std::vector<std::string> groups;
  for (const Command& command : commands)
    if (!std::ranges::contains(groups, command.group)) groups.push_back(command.group);
  return groups;
}

std::string usage(const Command& command) {
  std::string out = "vortex " + command.name;
  if (!command.flags.empty()) out += " [OPTIONS]";
  if (!command.arguments.empty()) out += " " + command.arguments;
  return out;
}

std::string help_text(const std::vector<Command>& commands) {
  std::string out = "Usage: vortex [OPTIONS] COMMAND [ARGUMENTS]\n";
  for (const std::string& group : command_groups(commands)) {
    std::vector<std::pair<std::string, std::string>> lines;
    for (const Command& command : commands) {
      if (command.group != group) continue;
      lines.emplace_back(command.name + (command.arguments.empty() ? "" : " " + command.arguments), command.summary);
    }
    out += "\n" + group + ":\n" + columns(lines);
  }
  return out + "\nOptions:\n" + flag_table(global_flags()) + "\nRun 'vortex help COMMAND' for details.\n";
}

std::string help_text(const Command& command) {
  std::string out = "Usage: " + usage(command) + "\n\n" + command.summary + "\n";
  if (!command.details.empty()) out += "\n" + command.details + "\n";
  if (!command.flags.empty()) out += "\nOptions:\n" + flag_table(command.flags);
  return out + "\nGlobal options:\n" + flag_table(global_flags());
}

}  // namespace vnetfs::cli

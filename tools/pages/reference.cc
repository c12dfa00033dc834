#include "tools/pages/reference.h"

#include <algorithm>
#include <cctype>
#include <sstream>

#include "base/check.h"
#include "tools/cli/help.h"
#include "tools/vortex-node/settings.h"

namespace vnetfs {

namespace {

std::string with_backslashes(std::string_view text, std::string_view special) {
  std::string out;
  for (char c : text) {
    if (special.contains(c)) out += '\\';
    out += c;
  }
  return out;
}

std::string prose(std::string_view text) { return with_backslashes(text, "\\|*<[$~`"); }
std::string code_cell(std::string_view text) { return "`" + with_backslashes(text, "|") + "`"; }
std::string fenced(const std::string& text) { return "```text\n" + text + "\n```\n"; }

std::string flag_cell(const cli::Flag& flag) {
  const std::string letter = flag.letter == 0 ? "" : std::string("`-") + flag.letter + "`, ";
  return letter + code_cell(flag.name + (flag.value.empty() ? "" : " " + flag.value));
}

std::string option_table(const std::vector<cli::Flag>& flags) {
  std::string out = "| option | meaning |\n|---|---|\n";
  for (const cli::Flag& flag : flags) out += "| " + flag_cell(flag) + " | " + prose(flag.help) + " |\n";
  return out;
}

std::string command_section(const cli::Command& command) {
  std::string summary = prose(command.summary);
  summary.at(0) = static_cast<char>(std::toupper(static_cast<unsigned char>(summary.at(0))));
  std::string out = "\n### vortex " + command.name + "\n\n" + summary + ".\n\n";
  out += fenced(cli::usage(command) + (command.details.empty() ? "" : "\n\n" + command.details));
  return command.flags.empty() ? out : out + "\n" + option_table(command.flags);
}

std::string command_sections(const std::vector<cli::Command>& commands) {
  std::string index = "| group | commands |\n|---|---|\n", sections;
  for (const std::string& group : cli::command_groups(commands)) {
    sections += "\n## " + group + "\n";
    std::string links;
    for (const cli::Command& command : commands) {
      if (command.group != group) continue;
      std::string anchor = command.name;
      std::ranges::replace(anchor, ' ', '-');
      links += (links.empty() ? "[" : " · [") + command.name + "](#vortex-" + anchor + ")";
      sections += command_section(command);
    }
    index += "| " + group + " | " + links + " |\n";
  }
  return index + sections;
}

std::string exit_status_table() {
  std::string out = "| status | meaning | error codes |\n|---|---|---|\n| 0 | success | |\n";
  for (const auto& [number, status] : cli::exit_statuses())
    out += "| " + std::to_string(number) + " | " + status.meaning + " | " + status.codes + " |\n";
  return out;
}

std::string node_setting_table() {
  std::string out = "| option | variable | meaning |\n|---|---|---|\n";
  for (const cli::Flag& flag : node_flags()) {
    const bool has_variable = flag.name != "--help" && flag.name != "--version" && flag.name != "--check";
    std::string variable = "VORTEX_NODE_";
    for (char c : flag.name.substr(2)) variable += c == '-' ? '_' : static_cast<char>(std::toupper(c));
    out +=
        "| " + flag_cell(flag) + " | " + (has_variable ? code_cell(variable) : "") + " | " + prose(flag.help) + " |\n";
  }
  return out;
}

std::string details_of(const std::vector<cli::Command>& commands, const std::string& name) {
  const auto command = std::ranges::find(commands, name, &cli::Command::name);
  CHECK(command != commands.end());
  return fenced(command->details);
}

}  // namespace

// The help has one option per line, with its description after at least two spaces.
std::vector<cli::Flag> node_flags() {
  std::istringstream lines(node_options_help());
  std::vector<cli::Flag> flags;
  for (std::string line; std::getline(lines, line);) {
    const std::size_t end = line.find("  ", line.find('-'));
    cli::Flag& flag = flags.emplace_back();
    std::istringstream(line.substr(0, end)) >> flag.name >> flag.value;
    flag.help = line.substr(std::min(line.find_first_not_of(' ', end), line.size()));
  }
  return flags;
}

std::map<std::string, std::string> reference_parts(const std::vector<cli::Command>& commands) {
  return {{"commands", command_sections(commands)},
          {"global-options", option_table(cli::global_flags())},
          {"exit-statuses", exit_status_table()},
          {"node-settings", node_setting_table()},
          {"cluster-settings", details_of(commands, "cluster set")},
          {"policies", details_of(commands, "policy set")}};
}

}  // namespace vnetfs

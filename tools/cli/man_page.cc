// Manual pages, generated from the same declarations as the help texts.
#include <map>

#include "base/error.h"
#include "tools/cli/help.h"
#include "tools/cli/version.h"

namespace vnetfs::cli {

namespace {

std::string flag_lines(const std::vector<Flag>& flags) {
  std::string out;
  for (const Flag& flag : flags) {
    out += ".TP\n\\fB";
    if (flag.letter != 0) out += std::string("\\-") + flag.letter + "\\fR, \\fB";
    out += roff(flag.name) + "\\fR";
    if (!flag.value.empty()) out += " \\fI" + roff(flag.value) + "\\fR";
    out += "\n" + roff(flag.help) + "\n";
  }
  return out;
}

std::string command_lines(const Command& command) {
  std::string out = ".SS \"" + roff(command.name) + "\"\n\\fBvortex " + roff(command.name) + "\\fR";
  if (!command.flags.empty()) out += " [OPTIONS]";
  if (!command.arguments.empty()) out += " \\fI" + roff(command.arguments) + "\\fR";
  out += "\n.PP\n" + roff(command.summary) + "\n";
  if (!command.details.empty()) out += ".PP\n.nf\n" + roff(command.details) + "\n.fi\n";
  return out + flag_lines(command.flags);
}

std::string exit_lines() {
  std::string out = ".TP\n\\fB0\\fR\nsuccess\n";
  for (const auto& [number, status] : exit_statuses())
    out += ".TP\n\\fB" + std::to_string(number) + "\\fR\n" + status.meaning + " (" + roff(status.codes) + ")\n";
  return out;
}

}  // namespace

std::map<int, ExitStatus> exit_statuses() {
  std::map<int, std::string> names;
#define X(name, number, exit_status, retry, text) \
  names[exit_status] += (names[exit_status].empty() ? "" : ", ") + std::string(#name);
  VORTEX_ERRORS(X)
#undef X
  static const std::map<int, std::string> kMeanings = {{1, "failure"},
                                                       {2, "invalid command line or configuration"},
                                                       {3, "not found"},
                                                       {4, "already exists, or a condition does not hold"},
                                                       {5, "cluster unreachable, or too few nodes"},
                                                       {6, "access denied"},
                                                       {7, "data damaged"},
                                                       {8, "busy, timed out or cancelled"},
                                                       {9, "outcome unknown: the change may have been made"},
                                                       {10, "no space left"}};
  std::map<int, ExitStatus> all;
  for (const auto& [status, codes] : names) all[status] = {kMeanings.at(status), codes};
  return all;
}

std::string roff(std::string_view text) {
  std::string out;
  bool line_begins = true;
  for (char c : text) {
    if (line_begins && (c == '.' || c == '\'')) out += "\\&";
    if (c == '\\') {
      out += "\\e";
    } else if (c == '-') {
      out += "\\-";
    } else {
      out += c;
    }
    line_begins = c == '\n';
  }
  return out;
}

std::string man_page(const std::vector<Command>& commands) {
  std::string out =
      ".TH VORTEX 1 \"\" \"VortexNetFS " + version().version +
      "\"\n"
      ".SH NAME\nvortex \\- store and fetch files in a VortexNetFS cluster, and administer it\n"
      ".SH SYNOPSIS\n\\fBvortex\\fR [\\fIOPTIONS\\fR] \\fICOMMAND\\fR [\\fIARGUMENTS\\fR]\n"
      ".SH DESCRIPTION\n"
      "VortexNetFS is a distributed file system of identical nodes. \\fBvortex\\fR connects to any node of a cluster. "
      "Paths in the cluster are absolute and start with a slash.\n"
      ".PP\nThe connection is configured by options, by environment variables, or by a configuration file; see "
      "\\fBvortex\\-config\\fR(5). Options take precedence over variables, and variables over the file.\n"
      ".SH OPTIONS\nThese options apply to all commands and can be given before or after the command.\n" +
      flag_lines(global_flags()) + ".SH COMMANDS\n";
  for (const std::string& group : command_groups(commands))
    for (const Command& command : commands)
      if (command.group == group) out += command_lines(command);
  out += ".SH EXIT STATUS\nWith \\-\\-json, errors also carry the code that is given in parentheses.\n" + exit_lines();
  out +=
      ".SH ENVIRONMENT\n"
      ".TP\n\\fBVORTEX_CONNECT\\fR\nnodes to connect to, separated by commas\n"
      ".TP\n\\fBVORTEX_KEY\\fR\naccess key, or a file that contains it\n"
      ".TP\n\\fBVORTEX_CONFIG\\fR\nconfiguration file\n"
      ".SH FILES\n.TP\n\\fI~/.config/vortex/client.json\\fR\n"
      "configuration file that is read if neither \\-\\-config nor VORTEX_CONFIG is given\n"
      ".SH SEE ALSO\n\\fBvortex\\-node\\fR(8), \\fBvortex\\-config\\fR(5)\n";
  return out;
}

}  // namespace vnetfs::cli

#include <exception>
#include <nlohmann/json.hpp>
#include <ostream>
#include <sstream>

#include "tools/cli/command.h"
#include "tools/cli/help.h"
#include "tools/cli/output.h"
#include "tools/cli/parse.h"

namespace vnetfs::cli {

namespace {

Status show_help(const std::string& text, Output& out) {
  out.text(text);
  out.put("help", text);
  return {};
}

Status refuse(const UsageError& usage, Output& out) {
  out.hint(usage.hint);
  return usage.error;
}

Status help(const std::vector<Command>& commands, const Invocation& invocation, Output& out) {
  if (invocation.arguments.empty()) return show_help(help_text(commands), out);
  const Parsed topic = parse(commands, invocation.arguments);
  if (topic.command != nullptr) return show_help(help_text(*topic.command), out);
  std::vector<Command> group = commands;
  std::erase_if(group, [&](const Command& each) { return !each.name.starts_with(invocation.arguments[0] + " "); });
  if (!group.empty() && invocation.arguments.size() == 1) return show_help(help_text(group), out);
  if (topic.usage_error) return refuse(*topic.usage_error, out);
  return Error(Code::invalid_argument, "not a command");
}

Status run_parsed(const std::vector<Command>& commands, const Parsed& parsed, Output& out) {
  if (parsed.usage_error) return refuse(*parsed.usage_error, out);
  if (parsed.help) return show_help(parsed.command != nullptr ? help_text(*parsed.command) : help_text(commands), out);
  if (parsed.command == nullptr)
    return refuse({Error(Code::invalid_argument, "no command given"), "run 'vortex help' for a list of commands"}, out);
  try {
    return parsed.command->run(parsed.invocation, out);
  } catch (const std::exception& error) {
    return Error(Code::internal, error.what());
  }
}

}  // namespace

Command declare(std::string group, std::string name, std::string arguments, std::string summary, Command::Run run,
                std::vector<Flag> flags, std::string details) {
  std::size_t least = 0, most = 0;
  std::istringstream words(arguments);
  std::string word;
  while (words >> word && word != "[--") {
    if (!word.starts_with('[')) ++least;
    most = most == Command::kAny || word.find("...") != word.npos ? Command::kAny : most + 1;
  }
  return {.name = std::move(name),
          .group = std::move(group),
          .arguments = std::move(arguments),
          .arguments_min = least,
          .arguments_max = most,
          .passes_on = word == "[--",
          .summary = std::move(summary),
          .details = std::move(details),
          .flags = std::move(flags),
          .run = std::move(run)};
}

int run(const std::vector<Command>& commands, const std::vector<std::string>& words, std::ostream& out,
        std::ostream& err) {
  std::vector<Command> all = commands;
  all.push_back(
      declare("Other", "help", "[COMMAND]", "show help for a command", std::bind_front(help, std::cref(all))));
  all.back().arguments_max = Command::kAny;  // names have several words
  std::vector<std::string> asked = words;
  if (!asked.empty() && asked.front() == "--version") asked.front() = "version";  // the common spelling
  if (asked.size() == 2 && (asked[1] == "--help" || asked[1] == "-h")) asked = {"help", asked[0]};  // also for groups
  Parsed parsed = parse(all, asked);
  Output output(parsed.json, out, err);
  return output.finish(run_parsed(all, parsed, output));
}

}  // namespace vnetfs::cli

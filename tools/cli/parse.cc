#include "tools/cli/parse.h"

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "base/suggest.h"
#include "tools/cli/text.h"

namespace vnetfs::cli {

namespace {

std::string listed(const std::vector<std::string>& names, const std::string& separator) {
  return "'" + joined(names, "'" + separator + "'") + "'";
}

std::string did_you_mean(const std::vector<std::string>& names, std::string otherwise) {
  return names.empty() ? otherwise : "did you mean " + listed(names, " or ") + "?";
}

std::string help_of(const Command& command) { return "see 'vortex help " + command.name + "'"; }

// The number of words from `at` on that are the command's whole name, or 0.
std::size_t words_that_name(const Command& command, const std::vector<std::string>& words, std::size_t at) {
  std::string name;
  for (std::size_t count = 1; at + count <= words.size(); ++count) {
    name += (count > 1 ? " " : "") + words[at + count - 1];
    if (name == command.name) return count;
    if (name.size() >= command.name.size()) break;
  }
  return 0;
}

class Parser {
 public:
  Parser(const std::vector<Command>& commands, const std::vector<std::string>& words)
      : commands_(commands), words_(words) {}

  Parsed parse() {
    // Looked for first, so that usage errors are printed as JSON, too.
    auto end = std::find(words_.begin(), words_.end(), "--");
    parsed_.json = std::find(words_.begin(), end, "--json") != end;

    bool flags_ended = false;
    while (at_ < words_.size() && !parsed_.usage_error) {
      const std::string& word = words_[at_];
      if (flags_ended && parsed_.command != nullptr && parsed_.command->passes_on) {
        parsed_.invocation.passed_on.push_back(words_[at_++]);
      } else if (flags_ended || word == "-" || !word.starts_with('-')) {
        take_word();
      } else if (word == "--") {
        flags_ended = true;
        ++at_;
      } else if (word.starts_with("--")) {
        take_long();
      } else {
        take_letters();
      }
    }
    check_arguments();
    return std::move(parsed_);
  }

 private:
  void fail(std::string message, std::string hint) {
    parsed_.usage_error = UsageError{Error(Code::invalid_argument, std::move(message)), std::move(hint)};
  }

  void take_word() {
    if (parsed_.command != nullptr) {
      parsed_.invocation.arguments.push_back(words_[at_++]);
      return;
    }
    std::size_t longest = 0;
    for (const Command& command : commands_) {
      std::size_t count = words_that_name(command, words_, at_);
      if (count <= longest) continue;
      longest = count;
      parsed_.command = &command;
    }
    if (longest == 0) return unknown_command();
    at_ += longest;
  }

  void unknown_command() {
    const std::string& first = words_[at_];
    const std::string both = at_ + 1 < words_.size() ? first + " " + words_[at_ + 1] : first;
    std::vector<std::string> subcommands, names;
    for (const Command& command : commands_) {
      names.push_back(command.name);
      if (command.name.starts_with(first + " ")) subcommands.push_back(command.name);
    }
    if (!subcommands.empty()) {
      std::string choices = "use " + listed(subcommands, ", ");
      if (both == first) return fail("'" + first + "' requires a subcommand", std::move(choices));
      // 'backup restore' means 'restore', whose summary mentions backups, and not the similar 'backup create'.
      for (const Command& command : commands_) {
        if (command.name == words_[at_ + 1] && command.summary.contains(" " + first + " "))
          return fail("unknown command '" + both + "'", "did you mean '" + command.name + "'?");
      }
      return fail("unknown command '" + both + "'", did_you_mean(similar(both, subcommands), std::move(choices)));
    }
    std::vector<std::string> near = similar(first, names);
    if (near.empty()) near = similar(both, names);
    fail("unknown command '" + first + "'", did_you_mean(near, "run 'vortex help' for a list of commands"));
  }

  const Flag* find(const std::function<bool(const Flag&)>& wanted) const {
    for (const Flag& flag : global_flags())
      if (wanted(flag)) return &flag;
    if (parsed_.command == nullptr) return nullptr;
    for (const Flag& flag : parsed_.command->flags)
      if (wanted(flag)) return &flag;
    return nullptr;
  }

  void unknown_flag(const std::string& name) {
    std::vector<std::string> names;
    find([&](const Flag& flag) {
      names.push_back(flag.name);
      return false;
    });
    const bool before = parsed_.command == nullptr;
    std::string otherwise = before ? "options of a command follow its name" : help_of(*parsed_.command);
    fail("unknown option " + name + (before ? "" : " for '" + parsed_.command->name + "'"),
         did_you_mean(similar(name, names), std::move(otherwise)));
  }

  // --name, --name VALUE or --name=VALUE
  void take_long() {
    const std::string& word = words_[at_];
    std::size_t equals = word.find('=');
    std::string name = word.substr(0, equals);
    const Flag* flag = find([&](const Flag& it) { return it.name == name; });
    if (flag == nullptr) return unknown_flag(name);
    ++at_;
    if (flag->value.empty()) {
      if (equals != std::string::npos) return fail("option " + name + " takes no value", "");
      return note(*flag, "");
    }
    if (equals != std::string::npos) return note(*flag, word.substr(equals + 1));
    take_value(*flag);
  }

  // -a, -abc, -o VALUE or -oVALUE
  void take_letters() {
    const std::string word = words_[at_++];
    for (std::size_t i = 1; i < word.size(); ++i) {
      const Flag* flag = find([&](const Flag& it) { return it.letter == word[i]; });
      if (flag == nullptr) return unknown_flag(std::string("-") + word[i]);
      if (flag->value.empty()) {
        note(*flag, "");
        continue;
      }
      if (i + 1 < word.size()) return note(*flag, word.substr(i + 1));
      return take_value(*flag);
    }
  }

  void take_value(const Flag& flag) {
    if (at_ == words_.size())
      return fail("option " + flag.name + " requires a value: " + flag.name + " " + flag.value, "");
    note(flag, words_[at_++]);
  }

  void note(const Flag& flag, std::string value) {
    if (flag.name == "--help") parsed_.help = true;
    parsed_.invocation.set(flag.name, std::move(value));
  }

  void check_arguments() {
    if (parsed_.usage_error || parsed_.command == nullptr || parsed_.help) return;
    const Command& command = *parsed_.command;
    const auto& arguments = parsed_.invocation.arguments;
    if (arguments.size() < command.arguments_min) {
      fail("'" + command.name + "' requires " + command.arguments, help_of(command));
    } else if (arguments.size() > command.arguments_max) {
      fail("unexpected argument '" + arguments[command.arguments_max] + "' for '" + command.name + "'",
           help_of(command));
    }
  }

  const std::vector<Command>& commands_;
  const std::vector<std::string>& words_;
  std::size_t at_ = 0;
  Parsed parsed_;
};

}  // namespace

std::vector<std::string> similar(const std::string& typed, const std::vector<std::string>& names) {
  std::vector<std::pair<std::size_t, std::string>> near;
  for (const std::string& name : names) {
    std::size_t distance = edit_distance(typed, name);
    // Up to a third of the letters differ, or only the beginning was typed.
    if (distance * 3 <= std::max(name.size(), std::size_t(3)))
      near.emplace_back(distance, name);
    else if (typed.size() >= 3 && name.starts_with(typed))
      near.emplace_back(name.size(), name);
  }
  std::sort(near.begin(), near.end());
  std::vector<std::string> out;
  for (auto& [distance, name] : near) out.push_back(std::move(name));
  return out;
}

std::optional<std::string> Invocation::text(std::string_view flag) const {
  auto found = flags_.find(flag);
  if (found == flags_.end()) return std::nullopt;
  return found->second.back();
}

std::vector<std::string> Invocation::texts(std::string_view flag) const {
  auto found = flags_.find(flag);
  return found == flags_.end() ? std::vector<std::string>() : found->second;
}

Result<double> Invocation::number(std::string_view flag, double fallback, double least) const {
  auto found = flags_.find(flag);
  if (found == flags_.end()) return fallback;
  const std::string& text = found->second.back();
  char* end = nullptr;
  double value = std::strtod(text.c_str(), &end);
  if (text.empty() || end != text.c_str() + text.size() || !std::isfinite(value) || value < least) {
    char wanted[64];
    std::snprintf(wanted, sizeof wanted, "a number without a unit, at least %g", least);
    return invalid_value(flag, text, wanted);
  }
  return value;
}

Result<std::optional<std::uint64_t>> Invocation::whole_number(std::string_view flag) const {
  auto found = flags_.find(flag);
  if (found == flags_.end()) return std::optional<std::uint64_t>();
  const auto value = number_in<std::uint64_t>(found->second.back());
  if (!value) return invalid_value(flag, found->second.back(), "a whole number");
  return value;
}

Parsed parse(const std::vector<Command>& commands, const std::vector<std::string>& words) {
  return Parser(commands, words).parse();
}

}  // namespace vnetfs::cli

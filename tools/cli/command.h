// The declaration of a command of the `vortex` program: its name, arguments, flags and function. Help, manual pages,
// completions, parsing and suggestions are derived from it.
#pragma once

#include <cstddef>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace vnetfs::cli {

class Output;

struct Flag {
  std::string name;   // "--seconds"
  std::string value;  // name of its value in help texts; empty: a switch without a value
  std::string help;
  char letter = 0;  // 's' for -s; 0: none
};

// The arguments and flags of one call, already checked against the declaration.
class Invocation {
 public:
  std::vector<std::string> arguments;
  std::vector<std::string> passed_on;  // the words after --, if the command passes them on

  bool has(std::string_view flag) const { return flags_.contains(flag); }
  // The last value given.
  std::optional<std::string> text(std::string_view flag) const;
  std::vector<std::string> texts(std::string_view flag) const;
  // Fails with an error that names the flag unless the value is a finite number of at least `least`.
  Result<double> number(std::string_view flag, double fallback, double least) const;
  // Empty if the flag was not given. Exact for all 64-bit numbers.
  Result<std::optional<std::uint64_t>> whole_number(std::string_view flag) const;

  void set(const std::string& flag, std::string value) { flags_[flag].push_back(std::move(value)); }

 private:
  std::map<std::string, std::vector<std::string>, std::less<>> flags_;
};

struct Command {
  using Run = std::function<Status(const Invocation&, Output&)>;
  static constexpr std::size_t kAny = std::numeric_limits<std::size_t>::max();

  std::string name;       // "wal inspect"
  std::string group;      // the heading it is listed under
  std::string arguments;  // as help shows them: "DIR", "SRC... DST"
  std::size_t arguments_min = 0;
  std::size_t arguments_max = 0;
  bool passes_on = false;  // words after -- are for another program and do not count as arguments
  std::string summary;     // one line that starts with a verb
  std::string details;     // further lines of the command's own help; may be empty
  std::vector<Flag> flags;
  Run run;
};

// Derives the number of arguments from their description: "[NAME]" is optional, "NAME..." can be repeated, and
// "[-- NAME...]" is passed on.
Command declare(std::string group, std::string name, std::string arguments, std::string summary, Command::Run run,
                std::vector<Flag> flags = std::vector<Flag>(), std::string details = "");

// The flags of every command: the connection to the cluster and the output format.
const std::vector<Flag>& global_flags();

// The whole program: finds the command, runs it and prints its output or error. Returns the exit status, which the
// table in base/error.h assigns to each error code.
int run(const std::vector<Command>& commands, const std::vector<std::string>& words, std::ostream& out,
        std::ostream& err);

}  // namespace vnetfs::cli

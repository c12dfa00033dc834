// Parses the command line.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "tools/cli/command.h"

namespace vnetfs::cli {

// A usage error, with a suggestion.
struct UsageError {
  Error error;
  std::string hint;
};

struct Parsed {
  const Command* command = nullptr;  // null if none was named or `usage_error` is set
  bool help = false;
  bool json = false;
  Invocation invocation;
  std::optional<UsageError> usage_error;
};

Parsed parse(const std::vector<Command>& commands, const std::vector<std::string>& words);

// The names that `typed` may be a misspelling or the beginning of, the most similar first.
std::vector<std::string> similar(const std::string& typed, const std::vector<std::string>& names);

}  // namespace vnetfs::cli

// Something that a node has found not to work, in the words of `vortex doctor`.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/codec.h"

namespace vnetfs::net {

// In one status report.
inline constexpr std::size_t kProblemsMax = 32;

struct Problem {
  std::string text;  // the same at all nodes that have the problem
  std::string fix;
  bool critical = false;  // operations fail; otherwise it is a warning
  VORTEX_FIELDS(text, fix, kExtensions, critical)
};

// Replaces what its caller has reported before.
using ReportProblems = std::function<void(std::vector<Problem>)>;

}  // namespace vnetfs::net

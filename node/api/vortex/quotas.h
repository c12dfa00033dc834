// Quotas and free space.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#pragma GCC visibility push(default)
namespace vortex {

// The usage of all that is below a directory: the sum of the sizes of the files, and the number of names of all types.
struct QuotaUsage {
  std::uint64_t bytes = 0, files = 0;
};
struct QuotaLimits {
  std::optional<std::uint64_t> bytes = {}, files = {};  // not set: no limit
};
struct Quota {
  std::string path;  // of the directory
  QuotaLimits limits;
  std::optional<QuotaUsage> usage;  // if the access key may read the directory
};

// In bytes, as `df` shows it: that of the tightest quota, or else that of the disks, where each copy counts.
struct Space {
  std::uint64_t total = 0, available = 0;
  std::optional<std::uint64_t> files_available;  // if a quota limits them
  std::uint64_t available_for_files = 0;         // what fits with the copies or the erasure code of the directory
};

}  // namespace vortex
#pragma GCC visibility pop

// Quotas of directories: the usage of a tree, and the error for what exceeds them.
#pragma once

#include <cstdint>
#include <string>

#include "base/codec.h"
#include "base/error.h"

namespace vnetfs::node {

// The value of a limit that is not set.
inline constexpr std::uint64_t kUnlimited = UINT64_MAX;

// What is below a directory, or may be.
struct TreeUsage {
  std::uint64_t bytes = 0;  // the sizes of the files, and large extended attributes
  std::uint64_t files = 0;  // names of all types, including directories
  bool operator==(const TreeUsage&) const = default;
  VORTEX_FIELDS(bytes, files)

  bool empty() const { return bytes == 0 && files == 0; }
};
// These do not wrap around: sparse files can have any size.
TreeUsage operator+(const TreeUsage& a, const TreeUsage& b);
TreeUsage operator-(const TreeUsage& a, const TreeUsage& b);
// Whether `added` is refused where `used` exists. Beyond the limit of bytes, nothing can be added.
bool exceeds(const TreeUsage& used, const TreeUsage& added, const TreeUsage& limit);

// `no_space`, for the quota of the directory with this path. `bytes`: it is the limit of bytes, not that of files.
Error quota_exceeded(const std::string& path, const TreeUsage& limit, bool bytes);
// Tells such an error from a full cluster, also after it was sent to a client.
bool is_quota_exceeded(const Error& error);

}  // namespace vnetfs::node

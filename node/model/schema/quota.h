// Quotas of directories: their records, and the error for what exceeds them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/error.h"
#include "dht/records.h"

namespace vnetfs::node {

// As a limit: there is none.
inline constexpr std::uint64_t kUnlimited = UINT64_MAX;

// What is below a directory, or may be.
struct TreeUsage {
  std::uint64_t bytes = 0;  // the sizes of the files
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

// All quotas have the partition key of the root directory: a node can read them at once, and needs that partition
// anyway.
struct QuotaRecord {
  static constexpr std::uint8_t kFormat = 1;
  TreeUsage limit;
  VORTEX_FIELDS(limit, kExtensions)
};
inline constexpr std::size_t kQuotasMax = 10'000;

dht::Key quota_key(const Id& directory);
// Nothing when the key is not that of a quota.
std::optional<Id> directory_of_quota(const dht::Key& key);
// An empty record that is written with every change of a quota. It follows the records of all quotas.
dht::Key quotas_changed_key();

// `no_space`, for the quota of the directory with this path. `bytes`: it is the limit of bytes, not that of files.
Error quota_exceeded(const std::string& path, const TreeUsage& limit, bool bytes);
// Tells such an error from a full cluster, also after it was sent to a client.
bool is_quota_exceeded(const Error& error);

}  // namespace vnetfs::node

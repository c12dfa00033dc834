// Decides whether and for how long removed names are kept in the trash.
#pragma once

#include <functional>
#include <optional>

#include "node/server/namespace/partition_keys.h"
#include "node/server/settings/ancestors.h"

namespace vnetfs::node {

struct TrashOptions {
  // The number of partitions; 0 while it is not known. If not set, there is no trash.
  std::function<std::uint32_t()> partitions;
  Duration kept{0};  // where no directory has a policy
  // A file that loses its last name stays at least so long, unlisted (departure.h). 0: files leave no departures.
  Duration departed_kept{0};
};

// Describes how the trash keeps the names that are removed from one directory.
struct TrashTarget {
  Path directory;
  std::uint32_t kept_s = 0;
  bool audited = false;
};

class TrashPolicies {
 public:
  TrashPolicies(Ancestors& ancestors, PartitionKeys& keys, TrashOptions options)
      : ancestors_(ancestors), keys_(keys), options_(std::move(options)) {}

  // Nothing if the trash is not to be used. `above`: if the path of the directory was just resolved.
  Task<Result<std::optional<TrashTarget>>> target_for(Id directory, std::optional<Lineage> above, Duration timeout);
  // The time that applies with these settings, even if the trash is suspended.
  std::uint32_t kept_s(const DirectorySettings& applied) const;

  std::uint32_t departed_s() {
    return keys_.bins().empty() ? 0 : static_cast<std::uint32_t>(options_.departed_kept / seconds(1));
  }

  // While space is very scarce, nothing is put into the trash.
  void suspend(bool suspended) { suspended_ = suspended; }

 private:
  Ancestors& ancestors_;
  PartitionKeys& keys_;
  const TrashOptions options_;
  bool suspended_ = false;
};

}  // namespace vnetfs::node

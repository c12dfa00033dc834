// Decides whether and for how long removed names are kept in the trash, and where their records are.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/lru_cache.h"
#include "node/model/schema/path.h"
#include "node/model/schema/trash.h"

namespace vnetfs::node {

struct TrashOptions {
  // The number of partitions; 0 while it is not known. If not set, there is no trash.
  std::function<std::uint32_t()> partitions;
  Duration kept{0};  // where no directory has a policy
  TrashOptions() {}
};

// For the names that are removed from one directory.
struct TrashTarget {
  Path directory;
  std::uint32_t retention_s = 0;
};

class TrashPolicies {
 public:
  // A node uses a policy for this time after it began to read it.
  static constexpr Duration kCached = seconds(2);

  TrashPolicies(Env& env, dht::Records& records, TrashOptions options)
      : env_(env), records_(records), options_(std::move(options)) {}

  // By partition. Empty if there is no trash.
  const std::vector<Id>& bins();
  // These two require that there are bins.
  const Id& bin_near(const Id& partition_key);
  dht::Key retention_key(const Id& directory);
  // The directory's own policy, which is empty if it has none.
  Task<Result<RetentionPolicy>> read(Id directory, Duration timeout);

  // Nothing if the trash is not to be used. `path`: of the directory. `by_handle`: it may have been renamed since.
  Task<Result<std::optional<TrashTarget>>> target_for(Id directory, Path path, bool by_handle, Duration timeout);
  // The time that applies in the directory, even if the trash is suspended.
  Task<Result<std::uint32_t>> retention_in(Id directory, Duration timeout);

  // The directory was moved, or its policy was changed.
  void forget(const Id& directory) { known_.erase(directory); }
  // While space is very scarce, nothing is put into the trash.
  void suspend(bool suspended) { suspended_ = suspended; }

 private:
  enum class Parents { cached, current };
  struct Known {
    Id parent;
    std::string name;
    std::optional<std::uint32_t> trash_s;
    Instant until;
  };
  // `stale` when the directory does not exist.
  Task<Result<Known>> load(Id directory, Duration timeout);
  // Follows the parents to the root. Nothing if the directory does not exist or its path is too long.
  Task<Result<std::optional<TrashTarget>>> ascend(Id directory, Parents parents, Duration timeout);
  Task<Result<TrashTarget>> try_ascend(Id directory, Parents parents, Instant deadline);

  Env& env_;
  dht::Records& records_;
  const TrashOptions options_;
  std::vector<Id> bins_;
  static constexpr std::size_t kTrashPoliciesCached = 16'384;
  LruCache<Id, Known> known_{kTrashPoliciesCached};
  bool suspended_ = false;
};

}  // namespace vnetfs::node

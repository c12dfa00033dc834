// Decides whether and for how long removed names are kept in the trash, where their records are, and which
// directories are audited.
#pragma once

#include <functional>
#include <optional>
#include <span>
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
  // A file that loses its last name stays at least so long, unlisted (departure.h). 0: files leave no departures.
  Duration departed_kept{0};
};

// For the names that are removed from one directory.
struct TrashTarget {
  Path directory;
  std::uint32_t kept_s = 0;
  bool audited = false;
};

// The path of a directory, and the ids of all directories on it, from the root to itself.
struct Ancestors {
  Path path;
  std::vector<Id> ids;
};

class TrashPolicies {
 public:
  // A node uses a policy for this time after it began to read it.
  static constexpr Duration kCached = seconds(2);
  // And for this time after it began to look for the directories above, it relies on none of them being audited.
  static constexpr Duration kUnauditedFor = milliseconds(200);

  TrashPolicies(Env& env, dht::Records& records, TrashOptions options)
      : env_(env), records_(records), options_(std::move(options)) {}

  // By partition. Empty if there is no trash.
  const std::vector<Id>& bins();
  // These two require that there are bins.
  const Id& bin_near(const Id& partition_key);
  dht::Key retention_key(const Id& directory);
  // The directory's own policy, which is empty if it has none.
  Task<Result<RetentionPolicy>> read(Id directory, Duration timeout);

  // Nothing if the trash is not to be used. `above`: if the path of the directory was just resolved.
  Task<Result<std::optional<TrashTarget>>> target_for(Id directory, std::optional<Ancestors> above, Duration timeout);
  // The time that applies in the directory, even if the trash is suspended.
  Task<Result<std::uint32_t>> retention_in(Id directory, Duration timeout);

  // `not_found` if the directory does not exist, or its path is too long.
  Task<Result<Ancestors>> ascend(Id directory, Duration timeout);

  // This node has learned that some directory of the cluster has or had audit=on.
  bool auditing = false;
  // Whether one of these directories has it. They must outlive the call.
  Task<Result<bool>> audits_any(std::span<const Id> directories, Duration timeout);
  bool is_unaudited(const Id& directory);
  void note_unaudited(const Id& directory, Instant since) { unaudited_.put(directory, since + kUnauditedFor); }

  std::uint32_t departed_s() {
    return bins().empty() ? 0 : static_cast<std::uint32_t>(options_.departed_kept / seconds(1));
  }

  // While space is very scarce, nothing is put into the trash.
  void suspend(bool suspended) { suspended_ = suspended; }

 private:
  struct Known {
    std::optional<std::uint32_t> trash_s;
    bool audit = false;
    Instant until;
  };
  Task<Result<std::uint32_t>> retention_of(const Ancestors& above, Duration timeout);
  Task<Result<const Known*>> load(Id directory, Duration timeout);
  Task<Result<Ancestors>> try_ascend(Id directory, Duration timeout);

  Env& env_;
  dht::Records& records_;
  const TrashOptions options_;
  std::vector<Id> bins_;
  static constexpr std::size_t kTrashPoliciesCached = 16'384;
  LruCache<Id, Known> known_{kTrashPoliciesCached};
  LruCache<Id, Instant> unaudited_{kTrashPoliciesCached};  // until when
  bool suspended_ = false;
};

}  // namespace vnetfs::node

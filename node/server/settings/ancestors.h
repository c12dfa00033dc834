// The directories above a directory: their names, and the settings that follow from them.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/lru_cache.h"
#include "dht/records.h"
#include "node/model/schema/inode.h"
#include "node/model/schema/path.h"

namespace vnetfs::node {

class SettingsWatch;

// The path of a directory, and the ids of all directories on it, from the root to itself.
struct Lineage {
  Path path;
  std::vector<Id> ids;
};

struct AppliedQuota {
  Id directory;
  TreeUsage limit;
  bool operator==(const AppliedQuota&) const = default;
};

// Headers are read one by one, so while directories are moved, they can form a cycle or lead to a removed one.
class Ancestors {
 public:
  // A node relies on a header for this time after it began to read it.
  static constexpr Duration kKnownFor = kSettingsKnownFor;

  // With a watch, it does not read the root and the directories in it again while they are unchanged.
  Ancestors(Env& env, dht::Records& records, SettingsWatch* watch = nullptr)
      : env_(env), records_(records), watch_(watch) {}
  // For one request that walks from many directories: its cache does not expire, so it reads each header once.
  struct ForOneRequest {};
  Ancestors(Env& env, dht::Records& records, ForOneRequest)
      : env_(env), records_(records), expires_(false), known_(kKnownInRequestMax) {}

  enum class Source {
    records,
    cache,
    last_known,  // as `cache`, but an expired header serves while its partition does not answer
  };

  // What applies in the directory. If it has been removed, what applies in the root: open files may have outlived it.
  Task<Result<DirectorySettings>> settings_in(Id directory, Source source, Duration timeout);
  // What applies in the last of these directories, each of which is in the one before. They must outlive the call.
  Task<Result<DirectorySettings>> settings_along(std::span<const Id> ids, Duration timeout);
  // `off` if the bucket has been removed.
  Task<Result<Versioning>> versioning_of(Id bucket, Source source, Duration timeout);

  // The quotas of the directory and of those above it, the nearest first. The walk ends at one that was removed.
  Task<Result<std::vector<AppliedQuota>>> quotas_in(Id directory, Source source, Duration timeout);
  // What is set in the directory itself; nothing if it has been removed.
  Task<Result<DirectorySettings>> settings_of(Id directory, Source source, Duration timeout);

  // The directory and those above it, up to the root. The list ends before one that was removed.
  Task<Result<std::vector<Id>>> ids_of(Id directory, Source source, Duration timeout);
  // `not_found` if the directory has been removed, `stale` if no path leads to it.
  Task<Result<Path>> path_of(Id directory, Source source, Duration timeout);
  // The names that lead from `top` to the directory, however many. Nothing if it is not in that tree.
  Task<Result<std::optional<Path>>> path_below(Id top, Id directory, Duration timeout);
  // These two use no cached header. `not_found` if the directory has been removed, and for the second one also if its
  // path is too long for a request.
  Task<Result<Path>> present_path(Id directory, Duration timeout);
  Task<Result<Lineage>> ascend(Id directory, Duration timeout);

  // Takes a header that was current at some moment after `since`.
  void note(const DirectoryHeader& header, Instant since);
  void forget(const Id& directory) { known_.erase(directory); }
  bool knows(const Id& directory) const { return cached(directory, Source::cache) != nullptr; }
  std::uint64_t headers_read() const { return headers_read_; }

 private:
  struct Known {
    Id parent;
    std::string name;
    DirectorySettings settings;  // without the documents
    Instant until, last_known_until;
    std::optional<std::uint64_t> watched_as;  // the version of the watch before the header was read
    Instant watched_until;
  };
  // The results are valid until the next suspension. The second is null if the directory does not exist.
  const Known* cached(const Id& directory, Source source) const;
  const Known* confirm(const Id& directory);
  Task<Result<const Known*>> load(Id directory, Source source, Duration timeout);

  enum class End { root, top, removed, too_deep };
  // Returns false if the walk has become too long.
  using Visit = std::function<bool(const Id&, const Known&)>;
  // Visits the directory and those above it, except for the root. With `top`, it ends before that one, and has no
  // limit.
  Task<Result<End>> walk(Id directory, Source source, const Visit& visit, Duration timeout, const Id* top = nullptr);

  static constexpr std::size_t kKnownMax = 16'384, kKnownInRequestMax = 262'144;
  Env& env_;
  dht::Records& records_;
  SettingsWatch* const watch_ = nullptr;
  const bool expires_ = true;
  LruCache<Id, Known> known_{kKnownMax};
  std::set<Id> removed_;  // only for one request
  std::uint64_t headers_read_ = 0;
};

}  // namespace vnetfs::node

// The directories above a directory.
#pragma once

#include <string>
#include <vector>

#include "base/env.h"
#include "base/lru_cache.h"
#include "dht/records.h"
#include "node/model/schema/inode.h"
#include "node/model/schema/path.h"

namespace vnetfs::node {

class Ancestry {
 public:
  // A directory that was moved may be taken for being in its old place for this long.
  static constexpr Duration kParentValid = seconds(2);
  static constexpr std::size_t kParentsMax = 16'384;

  Ancestry(Env& env, dht::Records& records) : env_(env), records_(records) {}

  enum class Read { cached, now };
  // The directory and those above it, up to the root. The list ends before one that was removed.
  Task<Result<std::vector<Id>>> of(Id directory, Read read, Duration timeout);
  // `not_found` when the directory was removed.
  Task<Result<Path>> path_of(Id directory, Duration timeout);

 private:
  struct Parent {
    Id id;
    Instant until;
  };
  // Nothing when the directory was removed.
  Task<Result<std::optional<DirectoryHeader>>> header_of(Id directory, Duration timeout);

  Env& env_;
  dht::Records& records_;
  LruCache<Id, Parent> parents_{kParentsMax};
};

}  // namespace vnetfs::node

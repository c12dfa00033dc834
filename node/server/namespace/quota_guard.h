// What the directory tree needs to know about quotas (node/server/quotas/).
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "node/model/schema/footprint.h"
#include "node/model/schema/inode.h"
#include "node/model/schema/quota.h"

namespace vnetfs::node {

class Ancestors;

// What a name stands for.
struct NamedUsage {
  TreeUsage known;
  std::optional<Id> to_count;  // a directory, or a file with several names

  static NamedUsage of(const Inode& file) {
    if (file.type != FileType::directory && file.links == 1) return {{quota_bytes_of(file), 1}, std::nullopt};
    return {{0, 1}, file.id};
  }
};

// What a change adds to a directory.
struct Growth {
  Id directory;
  TreeUsage added;
  // What comes from another directory, in addition. That does not concern quotas which apply to both.
  struct Move {
    Id from;
    NamedUsage moved, replaced;
    bool exchange = false;  // what is replaced goes to `from`
  };
  std::optional<Move> move;

  static Growth of(const Id& directory, std::uint64_t bytes, std::uint64_t files) {
    return {directory, {bytes, files}, std::nullopt};
  }
};

class QuotaGuard {
 public:
  // The quota reserved for a change. Keep it until the change is committed or has failed.
  class Reservation {
   public:
    virtual ~Reservation() = default;
  };

  virtual ~QuotaGuard() = default;
  // Reserves all that one change adds. Null if no quota is concerned. Fails with quota_exceeded(), or with `busy` when
  // the usage cannot be counted in time.
  virtual Task<Result<std::unique_ptr<Reservation>>> reserve(Ancestors& ancestors, std::vector<Growth> growths,
                                                             Duration timeout) = 0;
};

}  // namespace vnetfs::node

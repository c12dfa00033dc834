// What saves a node from looking for audited directories with each change (docs/design/ledger.md).
#pragma once

#include "base/id.h"
#include "base/lru_cache.h"
#include "base/time.h"

namespace vnetfs::node {

// Cached parents cannot tell that a directory is not audited: after two moves, they may form a path that never existed.
// So this keeps the results of whole walks.
class AuditCache {
 public:
  // A result holds for this time after the walk began.
  static constexpr Duration kUnauditedFor = milliseconds(200);

  // This node has learned that some directory of the cluster has or had audit=on.
  bool announced = false;

  bool is_unaudited(const Id& directory, Instant now) const {
    const Instant* until = unaudited_.find(directory);
    return until != nullptr && now < *until;
  }
  void note_unaudited(const Id& directory, Instant since) { unaudited_.put(directory, since + kUnauditedFor); }

 private:
  static constexpr std::size_t kUnauditedMax = 16'384;
  LruCache<Id, Instant> unaudited_{kUnauditedMax};  // until when
};

}  // namespace vnetfs::node

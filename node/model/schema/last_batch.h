// The last batch of entries that was stored under a write lease on a directory. A mount that is cut off repeats that
// batch when it is back, which may be long after the record of its operation is gone.
#pragma once

#include "node/model/schema/inode.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

// Removed when the client returns the lease, and otherwise by the garbage collector.
struct LastBatch {
  static constexpr std::uint8_t kFormat = 1;
  OperationId operation{};
  std::uint32_t lost = 0;  // changes of names that it has left out
  TenantTag tenant;
  VORTEX_FIELDS(operation, lost, kExtensions, tenant)
};
inline constexpr Duration kLastBatchKept = std::chrono::hours(7 * 24);

// Among the records of operations, with a longer name than theirs.
inline dht::Key last_batch_key(const Id& directory, const Id& hold) {
  dht::Key key = key_of(directory, RecordKind::operation, hold.bytes);
  key.name.push_back(0);
  return key;
}
// For the name of a record of that kind.
inline bool is_last_batch(ByteView name) { return name.size() == 1 + Id::kSize + 1; }

}  // namespace vnetfs::node

// Chunks that a change in place has replaced are erased after minutes, unless a slow reader of the file has a hold on
// them (docs/design/write-logs.md#replaced-chunks).
#pragma once

#include <algorithm>

#include "base/time.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

inline constexpr Duration kReadHoldRenewed = std::chrono::minutes(1), kReadHoldKept = std::chrono::minutes(5);

// The grace period of such chunks. It leaves a reader as much time for its first hold as for a renewal.
inline Duration overwritten_grace(Duration reclaim_grace) {
  return std::min(reclaim_grace, std::max(reclaim_grace / 12, kReadHoldKept));
}

// Files share 65,536 records, so that clients cannot make more.
inline dht::Key read_hold_key(const Id& file) {
  Id shared;
  std::copy_n(file.bytes.end() - 2, 2, shared.bytes.begin());
  return key_of(shared, RecordKind::read_hold);
}

}  // namespace vnetfs::node

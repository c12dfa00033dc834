// Journals are written only while the change feed has readers.
#pragma once

#include "node/server/namespace/change_rules.h"

namespace vnetfs::node {

// Exists while all partitions keep a journal. Cursors are encrypted with it, since positions tell what other clients
// do.
struct CursorKey {
  static constexpr std::uint8_t kFormat = 1;
  Id secret;
  FileTime used = 0;  // at most a day before the last reader
  VORTEX_FIELDS(secret, kExtensions, used)
};

Task<Result<StoredRecord<CursorKey>>> read_cursor_key(dht::Records& records, Id bin, Duration timeout);
// Creates the key, unless another reader is faster.
Task<Status> start_journals(Tree& tree, Duration timeout);
// Returns the key, and notes that it is used.
Task<Result<StoredRecord<CursorKey>>> use_cursor_key(Tree& tree, Duration timeout);
// If there was no reader since this time. All cursors expire then.
Task<Status> stop_unread_journals(Tree& tree, FileTime since, Duration timeout);

}  // namespace vnetfs::node

// A damaged region that opening the store has skipped may hold values that are in no index. These functions keep them
// from being deleted with their segment.
#pragma once

#include <memory>

#include "wal/value_store/core.h"

namespace vnetfs::wal::values {

// Reads the gaps of the segment again, and adds the values in them to the index. Fails with `io_error` if a part is
// still unreadable. Must not run twice at once for a segment, or while that is being deleted.
Task<Status> read_gaps(StoreCore& core, std::shared_ptr<Segment> segment);
// Copies the gaps to files in the directory `quarantine`, whose names tell where the bytes were.
Task<Status> save_gaps(StoreCore& core, std::shared_ptr<Segment> segment);

}  // namespace vnetfs::wal::values

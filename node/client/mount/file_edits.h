// The buffered changes of a file, in the form in which they are sent.
#pragma once

#include <vector>

#include "node/client/mount/write_buffer.h"
#include "node/client/transfer/storer.h"

namespace vnetfs::node {

// Usually a single change. Several, in this order, if there are more pieces than one change may have.
std::vector<FileEdit> edits_of(const WriteBuffer& changes);
// True if the changes are nothing but consecutive bytes.
bool is_one_range(const WriteBuffer& changes);
// The changes as one piece that is appended. They must be consecutive writes.
FileEdit append_of(const WriteBuffer& changes);

}  // namespace vnetfs::node

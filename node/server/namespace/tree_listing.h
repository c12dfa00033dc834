// Lists everything below a directory, page by page. The directories of a page are read concurrently.
#pragma once

#include "node/model/protocol/listing.h"
#include "node/server/namespace/tree.h"

namespace vnetfs::node {

// An entry that has the same path during all calls is returned exactly once. A page may be empty although more follows.
Task<Result<TreePage>> list_tree(Tree& tree, Id directory, TreeQuery query, Duration timeout);

}  // namespace vnetfs::node

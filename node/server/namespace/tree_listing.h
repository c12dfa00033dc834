// Lists everything below a directory, page by page. The directories of a page are read concurrently.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/model/protocol/listing.h"
#include "node/server/namespace/tree.h"

namespace vnetfs::node {

struct TreeQuery {
  static constexpr std::size_t kEntriesMax = 1000;
  // A page ends when its inodes and contents have about this size.
  static constexpr std::size_t kBytesMax = 512 * kKiB;
  // The names of directories, and then the name after which to go on in the last of them; empty for its beginning.
  std::vector<std::string> after;
  std::size_t max = kEntriesMax;
  bool content = false;
  TreeQuery() {}
};

// An entry that has the same path during all calls is returned exactly once. A page may be empty although more follows.
Task<Result<TreePage>> list_tree(Tree& tree, Id directory, TreeQuery query, Duration timeout);

}  // namespace vnetfs::node

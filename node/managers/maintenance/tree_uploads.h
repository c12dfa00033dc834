// Finds the uploads that the files below a directory list, in records that do not change.
#pragma once

#include <vector>

#include "base/env.h"
#include "node/model/schema/snapshot_index.h"

namespace vnetfs::node {

// For each shard of the snapshot index from `first_shard` on, its uploads in order. If there are more than
// `uploads_max`, later shards are left out, but never the first. `not_found` if a record of the tree is missing.
Task<Result<std::vector<std::vector<UploadPrefix>>>> find_tree_uploads(Env& env, dht::Records& records, Id directory,
                                                                       std::size_t first_shard,
                                                                       std::size_t uploads_max);

}  // namespace vnetfs::node

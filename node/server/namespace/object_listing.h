// Lists the objects of S3 below a directory, by joining what the leaders of its partitions find
// (docs/design/listings.md).
#pragma once

#include "node/model/protocol/listing.h"
#include "node/server/namespace/tree.h"

namespace vnetfs::node {

// The memory that a call needs, in entries of other listings.
inline constexpr std::size_t kObjectListingEntries = 6 * ObjectQuery::kRowsMax;

// An object that has the same key during all calls is returned exactly once. The page has no `unread` rows. It ends as
// `irregular` instead of failing, and may be empty then.
Task<ObjectPage> list_objects(Tree& tree, Id directory, ObjectQuery query, Duration timeout);

}  // namespace vnetfs::node

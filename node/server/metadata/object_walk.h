// Lists the objects of S3 in a tree straight from the tables of this node, in the order of their whole keys: "a-b"
// comes before "a/b". docs/design/listings.md describes the whole listing.
#pragma once

#include <functional>

#include "base/env.h"
#include "dht/partition/partition.h"
#include "node/model/protocol/listing.h"

namespace vnetfs::node {

// The partition with this key, if this node may serve reads of it at this instant.
using LedPartition = std::function<const dht::Partition*(const Id& partition_key)>;

// Each directory is read at one instant. A subdirectory gets an `unread` row if another node leads it, if it is split,
// or if it is not in memory; so does the rest of each subdirectory in which the page ends. The page ends early at
// `enough`, and is `irregular` after any error.
Task<ObjectPage> walk_part(Env& env, const LedPartition& led, const PartQuery& query, Instant enough);

}  // namespace vnetfs::node

// Restores a chunk from the shards that were found on disks. Their headers tell all that is needed.
#pragma once

#include <vector>

#include "node/model/schema/value_form.h"
#include "tools/salvage/chunk_copies.h"

namespace vnetfs::salvage {

struct FoundShard {
  node::ValueForm form = 0;
  Buffer bytes;
  std::vector<bool> intact;  // for each kChunkCheckBlock bytes
};

// The stored form, unverified. Each range comes from the shards in which it is intact, so all of them may be damaged.
// Ranges with too few of them are zeros, and are added to `missing` without the chunk's header.
Buffer combine_shards(const chunker::StripeLayout& layout, const std::vector<FoundShard>& found,
                      std::vector<ByteRange>& missing);

}  // namespace vnetfs::salvage

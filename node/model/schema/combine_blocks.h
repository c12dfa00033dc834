// Restores a chunk whose copies or shards may all be damaged, from the blocks that are intact in any of them.
#pragma once

#include <span>
#include <vector>

#include "node/model/schema/value_form.h"
#include "wal/value_store/remains.h"

namespace vnetfs::node {

using wal::values::Remains;

struct CombinedChunk {
  struct Range {
    std::size_t offset = 0, length = 0;
  };
  // The stored form. It is empty if nothing of use is left, as of a compressed chunk without all its blocks.
  Buffer stored;
  std::vector<Range> missing;  // of the content; zeros in `stored`

  // It was verified against the id.
  bool complete() const { return !stored.empty() && missing.empty(); }
};

// `found` may mix copies of different forms and shards of different codes. Can be called on any thread.
CombinedChunk combine_blocks(const ChunkId& chunk, std::span<const Remains> found);

}  // namespace vnetfs::node

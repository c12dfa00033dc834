// Where the content of one salvaged file goes: into a local file, or into a backup.
#pragma once

#include "chunker/manifest.h"
#include "node/model/schema/patches.h"
#include "tools/salvage/chunk_copies.h"

namespace vnetfs::salvage {

// References must outlive the calls.
class ContentSink {
 public:
  using Extents = std::vector<chunker::FileExtent>;
  virtual ~ContentSink() = default;

  // All the content of a file without chunks.
  virtual Task<Status> write_small(ByteView bytes) = 0;
  // Gets all extents, in the order of the file, and after their chunks.
  virtual Task<Status> add_extents(const Extents&) { co_return Status(); }
  // Whether the chunk need not be read.
  virtual Task<bool> has(ChunkId) { co_return false; }
  // Gets extents that lie within this content of one chunk. Calls overlap, and have no order.
  virtual Task<Status> write_chunk(const Extents& extents, const ChunkContent& content) = 0;
  // Follows all chunks.
  virtual Status write_patches(const node::Patches& patches) = 0;
};

}  // namespace vnetfs::salvage

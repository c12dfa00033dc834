// Keeps recently used manifest nodes in memory. They are named by their content, so none of them becomes outdated.
#pragma once

#include <list>
#include <map>

#include "base/limits.h"
#include "chunker/manifest_reader.h"

namespace vnetfs::node {

class CachedNodes final : public chunker::NodeSource {
 public:
  explicit CachedNodes(chunker::NodeSource& nodes, std::size_t bytes_max = 4 * kMiB)
      : nodes_(nodes), bytes_max_(bytes_max) {}

  Task<Result<ByteVector>> load(ChunkId node) override;
  void keep(const ChunkId& node, ByteVector bytes);

 private:
  struct Kept {
    ChunkId node;
    ByteVector bytes;
  };
  chunker::NodeSource& nodes_;
  const std::size_t bytes_max_;
  std::size_t bytes_ = 0;
  std::list<Kept> kept_;  // the most recently used first
  std::map<ChunkId, std::list<Kept>::iterator> by_id_;
};

}  // namespace vnetfs::node

// Applies several changes to a manifest. The nodes that they create stay in memory, since a later change may replace
// them; those that the result needs are stored at the end.
#pragma once

#include <map>
#include <vector>

#include "chunker/manifest_edit.h"

namespace vnetfs::node {

class ManifestChanges final : public chunker::NodeSource {
 public:
  // `stored` reads the existing nodes and must outlive the object.
  ManifestChanges(chunker::NodeSource& stored, chunker::Manifest manifest)
      : stored_(stored), manifest_(std::move(manifest)) {}

  const chunker::Manifest& manifest() const { return manifest_; }
  // Replaces bytes [begin, end) of the file, as chunker::splice() does.
  Task<Status> replace(std::uint64_t begin, std::uint64_t end, std::vector<chunker::Extent> extents);
  // The new nodes to which the manifest refers. They must be stored before it is used.
  std::vector<chunker::ManifestNode> new_nodes() const;
  // The size of the new nodes in memory.
  std::size_t new_bytes() const { return bytes_; }

  Task<Result<ByteVector>> load(ChunkId node) override;

 private:
  chunker::NodeSource& stored_;
  chunker::Manifest manifest_;
  void add(chunker::ManifestNode node);

  std::map<ChunkId, chunker::ManifestNode> made_;
  std::size_t bytes_ = 0;
  // Nodes that are not needed any more are removed when there are more than this.
  static constexpr std::size_t kNodesMax = 1024;
  std::size_t made_max_ = kNodesMax;
};

}  // namespace vnetfs::node

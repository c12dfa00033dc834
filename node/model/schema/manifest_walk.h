// Visits all chunks of a manifest, to do something durable to each of them.
#pragma once

#include <functional>
#include <set>

#include "base/env.h"
#include "chunker/manifest_reader.h"

namespace vnetfs::node {

// Visits of different chunks run concurrently; a chunk that occurs twice in a leaf is visited once.
using ChunkVisitor = std::function<Task<Status>(ChunkId)>;

// Visits every chunk of a manifest, and a manifest node after everything below it, so that the walk can be restarted
// after a crash even if visited chunks are gone. A missing node is visited, but nothing below it. Nodes in `skip` are
// left out with everything below them.
class ManifestWalk {
 public:
  ManifestWalk(Env& env, chunker::NodeSource& nodes, ChunkVisitor visitor)
      : env_(env), nodes_(nodes), visitor_(std::move(visitor)) {}

  Task<Status> run(chunker::Manifest manifest);
  // Visits just these chunks.
  Task<Status> visit_all(std::set<ChunkId> chunks);
  void skip(std::set<ChunkId> nodes) { skip_ = std::move(nodes); }
  // The number of manifest nodes that do not exist any more.
  std::uint64_t missing() const { return missing_; }

 private:
  // `records` begin at file offset `offset`. `last`: they are the last of their level.
  Task<Status> visit_below(std::uint8_t level, std::vector<chunker::Record> records, std::uint64_t offset, bool last);
  Task<Status> visit_extents(std::vector<chunker::Record> records);

  Env& env_;
  chunker::NodeSource& nodes_;
  ChunkVisitor visitor_;
  std::set<ChunkId> skip_;
  std::uint64_t missing_ = 0;
};

// The ids of all nodes of a manifest.
Task<Result<std::set<ChunkId>>> nodes_of(chunker::NodeSource& nodes, chunker::Manifest manifest);

// The chunks of `manifest` that `kept` does not contain. `stale` when `kept` cannot be read any more.
Task<Result<std::set<ChunkId>>> chunks_only_in(Env& env, chunker::NodeSource& nodes, chunker::Manifest manifest,
                                               chunker::Manifest kept);

}  // namespace vnetfs::node

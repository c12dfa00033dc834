#include "node/model/schema/manifest_walk.h"

#include "base/bounded_tasks.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kVisitsAtOnce = 32;

}  // namespace

Task<Status> ManifestWalk::visit_extents(std::vector<chunker::Record> records) {
  std::set<ChunkId> chunks;
  for (const chunker::Record& record : records) {
    CO_ASSIGN_OR_RETURN(chunker::Extent extent, chunker::decode_extent(record));
    if (!extent.is_hole()) chunks.insert(extent.chunk);
  }
  co_return co_await visit_all(std::move(chunks));
}

Task<Status> ManifestWalk::visit_all(std::set<ChunkId> chunks) {
  BoundedTasks tasks(env_.loop(), kVisitsAtOnce);
  for (const ChunkId& chunk : chunks)
    if (tasks.ok()) co_await tasks.start(visitor_(chunk));
  co_return co_await tasks.join();
}

Task<Status> ManifestWalk::visit_below(std::uint8_t level, std::vector<chunker::Record> records, std::uint64_t offset,
                                       bool last) {
  if (level == 0) co_return co_await visit_extents(std::move(records));
  for (const chunker::Record& record : records) {
    bool last_below = last && &record == &records.back();
    CO_ASSIGN_OR_RETURN(chunker::NodeReference reference, chunker::decode_reference(record));
    const std::uint64_t begin = offset;
    offset += reference.length;
    if (skip_.contains(reference.node)) continue;
    auto bytes = co_await nodes_.load(reference.node);
    if (bytes.ok()) {
      auto below = static_cast<std::uint8_t>(level - 1);
      CO_ASSIGN_OR_RETURN(auto children, chunker::decode_node(*bytes, below, reference, begin, last_below));
      CO_RETURN_IF_ERROR(co_await visit_below(below, std::move(children), begin, last_below));
    } else if (bytes.is(Code::not_found)) {
      ++missing_;
    } else {
      co_return bytes.error();
    }
    CO_RETURN_IF_ERROR(co_await visitor_(reference.node));
  }
  co_return Status();
}

Task<Status> ManifestWalk::run(chunker::Manifest manifest) {
  CO_RETURN_IF_ERROR(chunker::validate(manifest));
  co_return co_await visit_below(manifest.level, std::move(manifest.records), 0, true);
}

namespace {

// Calls `visit` for the manifest nodes and chunks that are named on the level `lowest` and above. It returns whether to
// look into a node. Unlike a ManifestWalk, this needs no task for each chunk: it follows every change of a file.
Task<Status> for_each_id(chunker::NodeSource& nodes, std::uint8_t level, std::vector<chunker::Record> records,
                         std::uint64_t offset, bool last, std::uint8_t lowest,
                         const std::function<bool(const ChunkId&)>& visit) {
  if (level < lowest) co_return Status();
  for (const chunker::Record& record : records) {
    if (level == 0) {
      CO_ASSIGN_OR_RETURN(const chunker::Extent extent, chunker::decode_extent(record));
      visit(extent.chunk);
      continue;
    }
    const bool last_below = last && &record == &records.back();
    CO_ASSIGN_OR_RETURN(const chunker::NodeReference reference, chunker::decode_reference(record));
    const std::uint64_t begin = std::exchange(offset, offset + reference.length);
    if (!visit(reference.node) || level == lowest) continue;
    CO_ASSIGN_OR_RETURN(const ByteVector bytes, co_await nodes.load(reference.node));
    const auto below = static_cast<std::uint8_t>(level - 1);
    CO_ASSIGN_OR_RETURN(auto children, chunker::decode_node(bytes, below, reference, begin, last_below));
    CO_RETURN_IF_ERROR(co_await for_each_id(nodes, below, std::move(children), begin, last_below, lowest, visit));
  }
  co_return Status();
}

Task<Status> insert_chunk(std::set<ChunkId>* into, ChunkId chunk) {
  into->insert(chunk);
  co_return Status();
}

}  // namespace

Task<Result<std::set<ChunkId>>> nodes_of(chunker::NodeSource& nodes, chunker::Manifest manifest) {
  std::set<ChunkId> found;
  const std::function<bool(const ChunkId&)> add = [&found](const ChunkId& node) { return found.insert(node).second; };
  CO_RETURN_IF_ERROR(co_await for_each_id(nodes, manifest.level, std::move(manifest.records), 0, true, 1, add));
  co_return found;
}

Task<Result<std::set<ChunkId>>> chunks_only_in(Env& env, chunker::NodeSource& nodes, chunker::Manifest manifest,
                                               chunker::Manifest kept) {
  auto shared = co_await nodes_of(nodes, kept);
  if (shared.is(Code::not_found)) co_return Code::stale;
  if (!shared.ok()) co_return shared.error();
  std::set<ChunkId> only;
  std::set<ChunkId>* gathered = &only;
  ManifestWalk old_walk(env, nodes, [gathered](ChunkId chunk) { return insert_chunk(gathered, chunk); });
  old_walk.skip(*shared);
  CO_RETURN_IF_ERROR(co_await old_walk.run(std::move(manifest)));
  if (only.empty()) co_return only;
  // The same chunk may be used at another place in `kept`.
  CO_RETURN_IF_ERROR(chunker::validate(kept));
  const std::function<bool(const ChunkId&)> erase = [&only](const ChunkId& used) {
    only.erase(used);
    return true;
  };
  Status erased = co_await for_each_id(nodes, kept.level, std::move(kept.records), 0, true, 0, erase);
  if (erased.is(Code::not_found)) co_return Code::stale;
  CO_RETURN_IF_ERROR(std::move(erased));
  co_return only;
}

}  // namespace vnetfs::node

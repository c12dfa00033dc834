#include "node/client/transfer/manifest_changes.h"

#include <algorithm>
#include <set>

#include "base/check.h"

namespace vnetfs::node {

Task<Status> ManifestChanges::replace(std::uint64_t begin, std::uint64_t end, std::vector<chunker::Extent> extents) {
  CO_ASSIGN_OR_RETURN(chunker::ManifestEdit edit,
                      co_await chunker::splice(*this, manifest_, begin, end, std::move(extents)));
  manifest_ = std::move(edit.manifest);
  for (chunker::ManifestNode& node : edit.new_nodes) add(std::move(node));
  if (made_.size() <= made_max_) co_return Status();
  std::vector<chunker::ManifestNode> needed = new_nodes();
  made_.clear();
  bytes_ = 0;
  for (chunker::ManifestNode& node : needed) add(std::move(node));
  // If most nodes are needed, the next check comes later, so that many changes do not copy them each time.
  made_max_ = std::max(kNodesMax, 2 * made_.size());
  co_return Status();
}

void ManifestChanges::add(chunker::ManifestNode node) {
  const ChunkId id = node.id;
  const std::size_t bytes = node.bytes.size();
  if (made_.try_emplace(id, std::move(node)).second) bytes_ += bytes;
}

std::vector<chunker::ManifestNode> ManifestChanges::new_nodes() const {
  struct Level {
    std::uint8_t number = 0;
    std::vector<chunker::Record> records;
  };
  std::vector<chunker::ManifestNode> needed;
  std::set<ChunkId> seen;
  std::vector<Level> todo{{manifest_.level, manifest_.records}};
  while (!todo.empty()) {
    const Level level = std::move(todo.back());
    todo.pop_back();
    for (const chunker::Record& record : level.records) {
      if (level.number == 0) break;
      const ChunkId id = chunker::decode_reference(record)->node;
      auto made = made_.find(id);
      if (made == made_.end() || !seen.insert(id).second) continue;
      needed.push_back(made->second);
      const auto below = static_cast<std::uint8_t>(level.number - 1);
      auto records = chunker::decode_node(made->second.bytes, below);
      CHECK(records.ok());
      todo.push_back({below, std::move(*records)});
    }
  }
  return needed;
}

Task<Result<ByteVector>> ManifestChanges::load(ChunkId node) {
  auto made = made_.find(node);
  if (made != made_.end()) co_return made->second.bytes;
  co_return co_await stored_.load(node);
}

}  // namespace vnetfs::node

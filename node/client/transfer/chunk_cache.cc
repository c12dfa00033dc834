#include "node/client/transfer/chunk_cache.h"

#include <iterator>

#include "base/decrease.h"
#include "node/client/transfer/disk_cache.h"

namespace vnetfs::node {

namespace {
// The memory for keeping an entry, and for one block in an index.
constexpr std::size_t kCachedEntryBytes = 256, kIndexedBlockBytes = 24;
}  // namespace

std::optional<Buffer> ChunkCache::content(const ChunkId& chunk, std::uint64_t offset, std::uint64_t length) const {
  const Content* known = content_.find(chunk);
  if (known == nullptr) return std::nullopt;
  const auto after = known->ranges.upper_bound(offset);
  if (after == known->ranges.begin()) return std::nullopt;
  const auto& [begin, bytes] = *std::prev(after);
  if (offset + length > begin + bytes.size()) return std::nullopt;
  return bytes.slice(offset - begin, length);
}

void ChunkCache::add_content(const ChunkId& chunk, std::uint64_t offset, Buffer bytes) {
  if (content(chunk, offset, bytes.size())) return;
  if (disk_ != nullptr) disk_->add(chunk, offset, bytes);
  // It may be a part of a much larger buffer.
  if (bytes.size() < chunker::kBlockSize) bytes = Buffer::copy_of(bytes);
  Content known = content_.take(chunk).value_or(Content());
  if (known.cost > chunk_bytes_max_) known = Content();
  auto inside = known.ranges.lower_bound(offset);
  while (inside != known.ranges.end() && inside->first + inside->second.size() <= offset + bytes.size()) {
    decrease(known.cost, kCachedEntryBytes + inside->second.size());
    inside = known.ranges.erase(inside);
  }
  const std::size_t cost = known.cost += kCachedEntryBytes + bytes.size();
  known.ranges.emplace(offset, std::move(bytes));
  content_.put(chunk, std::move(known), cost);
}

void ChunkCache::add_node(const ChunkId& node, ByteVector bytes) {
  const std::size_t cost = kCachedEntryBytes + bytes.size();
  nodes_.put(node, std::move(bytes), cost);
}

void ChunkCache::add_index(const ChunkId& chunk, chunker::BlockIndex index) {
  const std::size_t cost = kCachedEntryBytes + index.plain_size() / chunker::kBlockSize * kIndexedBlockBytes;
  indexes_.put(chunk, std::move(index), cost);
}

}  // namespace vnetfs::node

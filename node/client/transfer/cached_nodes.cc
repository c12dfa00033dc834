#include "node/client/transfer/cached_nodes.h"

#include "base/decrease.h"

namespace vnetfs::node {

void CachedNodes::keep(const ChunkId& node, ByteVector bytes) {
  if (by_id_.contains(node)) return;
  bytes_ += bytes.size();
  Kept& kept = kept_.emplace_front();
  kept.node = node;
  kept.bytes = std::move(bytes);
  by_id_[node] = kept_.begin();
  while (bytes_ > bytes_max_) {
    decrease(bytes_, kept_.back().bytes.size());
    by_id_.erase(kept_.back().node);
    kept_.pop_back();
  }
}

Task<Result<ByteVector>> CachedNodes::load(ChunkId node) {
  auto known = by_id_.find(node);
  if (known != by_id_.end()) {
    kept_.splice(kept_.begin(), kept_, known->second);
    co_return known->second->bytes;
  }
  CO_ASSIGN_OR_RETURN(ByteVector bytes, co_await nodes_.load(node));
  keep(node, bytes);
  co_return bytes;
}

}  // namespace vnetfs::node

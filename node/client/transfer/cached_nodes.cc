#include "node/client/transfer/cached_nodes.h"

namespace vnetfs::node {

void CachedNodes::keep(const ChunkId& node, ByteVector bytes) {
  const std::size_t size = bytes.size();
  cache_.put(node, std::move(bytes), size);
}

Task<Result<ByteVector>> CachedNodes::load(ChunkId node) {
  if (const ByteVector* known = cache_.find(node)) co_return *known;
  CO_ASSIGN_OR_RETURN(ByteVector bytes, co_await nodes_.load(node));
  keep(node, bytes);
  co_return bytes;
}

}  // namespace vnetfs::node

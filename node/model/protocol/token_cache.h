// A client's tokens for the chunks that it is about to read.
#pragma once

#include <optional>

#include "base/lru_cache.h"
#include "node/model/protocol/chunk_read_messages.h"

namespace vnetfs::node {

class TokenCache {
 public:
  void add(const net::ChunkTokens& tokens);
  // Keeps the token for longer.
  std::optional<net::ChunkToken> find(const ChunkId& chunk);
  void remove(const ChunkId& chunk) { tokens_.erase(chunk); }
  // Removes the token that was refused, unless another read has renewed it meanwhile.
  void remove(const ChunkId& chunk, const net::ChunkToken& refused);

  // Whether a holder has refused to answer without a token. Administrators need none.
  bool needed() const { return needed_; }
  void need() { needed_ = true; }

 private:
  // The chunks of 256 GiB, and about 10 MiB of memory.
  static constexpr std::size_t kTokensMax = 64 * 1024;

  LruCache<ChunkId, net::ChunkToken> tokens_{kTokensMax};
  bool needed_ = false;
};

}  // namespace vnetfs::node

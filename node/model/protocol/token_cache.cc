#include "node/model/protocol/token_cache.h"

namespace vnetfs::node {

void TokenCache::add(const net::ChunkTokens& tokens) {
  net::ChunkToken token{.level = tokens.level, .expires = tokens.expires};
  for (const net::ChunkTokens::Sealed& sealed : tokens.chunks) {
    // The token of a manifest node also serves where the same bytes are a file's data.
    const std::optional<net::ChunkToken> known = find(sealed.chunk);
    if (known && known->level > token.level) continue;
    token.seal = sealed.seal;
    tokens_.put(sealed.chunk, token);
  }
}

std::optional<net::ChunkToken> TokenCache::find(const ChunkId& chunk) {
  const net::ChunkToken* token = tokens_.find(chunk);
  return token ? std::optional(*token) : std::nullopt;
}

void TokenCache::remove(const ChunkId& chunk, const net::ChunkToken& refused) {
  const std::optional<net::ChunkToken> known = find(chunk);
  if (known && known->seal == refused.seal) remove(chunk);
}

}  // namespace vnetfs::node

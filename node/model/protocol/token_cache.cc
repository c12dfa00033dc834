#include "node/model/protocol/token_cache.h"

namespace vnetfs::node {

void TokenCache::keep(const ChunkId& chunk, const net::ChunkToken& token) {
  if (recent_.size() >= kRecentMax) {
    older_ = std::move(recent_);
    recent_.clear();
  }
  recent_[chunk] = token;
}

void TokenCache::add(const net::ChunkTokens& tokens) {
  net::ChunkToken token;
  token.level = tokens.level;
  token.expires = tokens.expires;
  for (const net::ChunkTokens::Sealed& sealed : tokens.chunks) {
    // The token of a manifest node also serves where the same bytes are a file's data.
    const std::optional<net::ChunkToken> known = find(sealed.chunk);
    if (known && known->level > token.level) continue;
    token.seal = sealed.seal;
    keep(sealed.chunk, token);
  }
}

std::optional<net::ChunkToken> TokenCache::find(const ChunkId& chunk) {
  auto token = recent_.find(chunk);
  if (token != recent_.end()) return token->second;
  token = older_.find(chunk);
  if (token == older_.end()) return std::nullopt;
  const net::ChunkToken found = token->second;
  older_.erase(token);
  keep(chunk, found);
  return found;
}

void TokenCache::remove(const ChunkId& chunk) {
  recent_.erase(chunk);
  older_.erase(chunk);
}

void TokenCache::remove(const ChunkId& chunk, const net::ChunkToken& refused) {
  const std::optional<net::ChunkToken> known = find(chunk);
  if (known && known->seal == refused.seal) remove(chunk);
}

}  // namespace vnetfs::node

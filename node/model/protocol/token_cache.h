// A client's tokens for the chunks that it is about to read.
#pragma once

#include <optional>
#include <unordered_map>

#include "net/messages/access.h"

namespace vnetfs::node {

class TokenCache {
 public:
  void add(const net::ChunkTokens& tokens);
  // Keeps the token for longer.
  std::optional<net::ChunkToken> find(const ChunkId& chunk);
  void remove(const ChunkId& chunk);
  // Removes the token that was refused, unless another read has renewed it meanwhile.
  void remove(const ChunkId& chunk, const net::ChunkToken& refused);

  // Whether a holder has refused to answer without a token. Administrators need none.
  bool needed() const { return needed_; }
  void need() { needed_ = true; }

 private:
  // Up to twice as many tokens are kept: the chunks of 256 GiB, and about 8 MiB of memory.
  static constexpr std::size_t kRecentMax = 32 * 1024;
  using Tokens = std::unordered_map<ChunkId, net::ChunkToken>;
  void keep(const ChunkId& chunk, const net::ChunkToken& token);

  Tokens recent_, older_;
  bool needed_ = false;
};

}  // namespace vnetfs::node

// XXH3 detects accidental corruption; SHA-256 identifies content. Both are safe to call from any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"

struct evp_md_ctx_st;

namespace vnetfs {

std::uint64_t xxh3(ByteView bytes);
std::uint64_t xxh3(ByteView bytes, std::uint64_t seed);
// One checksum for every kChunkCheckBlock bytes.
std::vector<std::uint64_t> xxh3_of_blocks(ByteView bytes);

Id sha256(ByteView bytes);
// HMAC-SHA-256.
Id hmac_sha256(ByteView key, ByteView message);

// The bytes that the calling thread has hashed so far. Tests count the passes over data with them.
struct HashedBytes {
  std::uint64_t xxh3 = 0, sha256 = 0;
};
HashedBytes hashed_bytes();

// Incremental SHA-256. finish() resets it.
class Sha256 {
 public:
  Sha256();
  void update(ByteView bytes);
  Id finish();

 private:
  void start();

  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> context_;
};

}  // namespace vnetfs

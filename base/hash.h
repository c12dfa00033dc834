// XXH3 detects accidental corruption; SHA-256 identifies content. Both are safe to call from any thread.
#pragma once

#include <openssl/md5.h>
#include <openssl/sha.h>

#include <array>
#include <cstdint>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"

namespace vnetfs {

std::uint64_t xxh3(ByteView bytes);
std::uint64_t xxh3(ByteView bytes, std::uint64_t seed);
// One checksum for every kChunkCheckBlock bytes.
std::vector<std::uint64_t> xxh3_of_blocks(ByteView bytes);
// Of the checksums in little-endian order.
std::uint64_t xxh3_of_checksums(std::vector<std::uint64_t> checksums);

Id sha256(ByteView bytes);
// One hash for every kChunkCheckBlock bytes. Without instructions for SHA-256, that is faster than one hash of all
// bytes, since vector instructions can work on eight blocks at once.
std::vector<Id> sha256_of_blocks(ByteView bytes);
// Identifies the content of a chunk (docs/formats/chunks.md). Up to one block, it equals the SHA-256.
Id content_hash(ByteView bytes);
// The same, from the result of sha256_of_blocks().
Id content_hash_of_blocks(std::span<const Id> hashes);
// HMAC-SHA-256.
Id hmac_sha256(ByteView key, ByteView message);

// The bytes that the calling thread has hashed so far. Tests count the passes over data with them.
struct HashedBytes {
  std::uint64_t xxh3 = 0, sha256 = 0, md5 = 0;
};
HashedBytes hashed_bytes();

// Incremental SHA-256. finish() resets it.
class Sha256 {
 public:
  Sha256();
  void update(ByteView bytes);
  Id finish();

 private:
  friend class Md5;
  SHA256_CTX context_;
};

// Incremental MD5, for the ETags of S3. finish() resets it.
//
// Each step of MD5 waits for the previous one, which leaves most of a processor idle. Its instructions for SHA-256 can
// run meanwhile, so that one loop computes MD5 and two SHA-256 in the time of MD5 alone (function stitching).
class Md5 {
 public:
  static constexpr std::size_t kStitchedMax = 2;
  // Whether this processor has these instructions. Otherwise update() computes one hash after the other.
  static bool can_stitch();

  Md5();
  // Also passes the bytes to the `stitched` hashes, which may have seen other bytes before.
  void update(ByteView bytes, std::span<Sha256* const> stitched = {});
  std::array<std::uint8_t, MD5_DIGEST_LENGTH> finish();

 private:
  MD5_CTX context_;
};

}  // namespace vnetfs

#include "base/hash.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <xxhash.h>

#include <algorithm>
#include <array>

#include "base/check.h"
#include "base/limits.h"
#include "base/xxh3_avx2.h"

namespace vnetfs {

namespace {
constinit thread_local HashedBytes hashed_here;
}  // namespace

HashedBytes hashed_bytes() { return hashed_here; }

std::uint64_t xxh3(ByteView bytes) { return xxh3(bytes, 0); }
std::uint64_t xxh3(ByteView bytes, std::uint64_t seed) {
  hashed_here.xxh3 += bytes.size();
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx2")) return xxh3_avx2(bytes.data(), bytes.size(), seed);
#endif
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

std::vector<std::uint64_t> xxh3_of_blocks(ByteView bytes) {
  std::vector<std::uint64_t> checksums;
  checksums.reserve((bytes.size() + kChunkCheckBlock - 1) / kChunkCheckBlock);
  for (; !bytes.empty(); bytes = bytes.subspan(std::min(bytes.size(), kChunkCheckBlock)))
    checksums.push_back(xxh3(bytes.first(std::min(bytes.size(), kChunkCheckBlock))));
  return checksums;
}

namespace {
// Fetched once: the lookup costs more than hashing a small message.
const EVP_MD* sha256_algorithm() {
  static const EVP_MD* const algorithm = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  CHECK(algorithm != nullptr);
  return algorithm;
}
}  // namespace

Sha256::Sha256() : context_(EVP_MD_CTX_new(), EVP_MD_CTX_free) { start(); }

void Sha256::start() { CHECK(EVP_DigestInit_ex2(context_.get(), sha256_algorithm(), nullptr) == 1); }

void Sha256::update(ByteView bytes) {
  hashed_here.sha256 += bytes.size();
  CHECK(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1);
}

Id Sha256::finish() {
  Id id;
  unsigned size = 0;
  CHECK(EVP_DigestFinal_ex(context_.get(), id.bytes.data(), &size) == 1 && size == Id::kSize);
  start();
  return id;
}

Id sha256(ByteView bytes) {
  thread_local Sha256 hasher;
  hasher.update(bytes);
  return hasher.finish();
}

// RFC 2104. OpenSSL's HMAC() looks up its algorithms by name, which takes longer than hashing a signature.
Id hmac_sha256(ByteView key, ByteView message) {
  constexpr std::uint8_t kInner = 0x36, kOuter = 0x5c;
  thread_local Sha256 hasher;
  std::array<std::uint8_t, 64> pad{};
  if (key.size() > pad.size()) {
    std::ranges::copy(sha256(key).bytes, pad.begin());
  } else {
    std::ranges::copy(key, pad.begin());
  }
  for (std::uint8_t& byte : pad) byte ^= kInner;
  hasher.update(pad);
  hasher.update(message);
  const Id inner = hasher.finish();
  for (std::uint8_t& byte : pad) byte ^= kInner ^ kOuter;
  hasher.update(pad);
  hasher.update(inner.bytes);
  OPENSSL_cleanse(pad.data(), pad.size());
  return hasher.finish();
}

}  // namespace vnetfs

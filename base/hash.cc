#include "base/hash.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <xxhash.h>

#include "base/check.h"
#include "base/xxh3_avx2.h"

namespace vnetfs {

std::uint64_t xxh3(ByteView bytes) { return xxh3(bytes, 0); }
std::uint64_t xxh3(ByteView bytes, std::uint64_t seed) {
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx2")) return xxh3_avx2(bytes.data(), bytes.size(), seed);
#endif
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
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
void Sha256::update(ByteView bytes) { CHECK(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1); }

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

Id hmac_sha256(ByteView key, ByteView message) {
  Id id;
  unsigned size = 0;
  CHECK(HMAC(sha256_algorithm(), key.data(), static_cast<int>(key.size()), message.data(), message.size(),
             id.bytes.data(), &size) != nullptr);
  CHECK(size == Id::kSize);
  return id;
}

}  // namespace vnetfs

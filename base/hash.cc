#include "base/hash.h"

#include <xxhash.h>
#ifdef __x86_64__
#include <cpuid.h>
#endif

#include <algorithm>
#include <array>
#include <tuple>

#include "base/check.h"
#include "base/endian.h"
#include "base/limits.h"
#include "base/sha256_lanes.h"
#include "base/stitched_blocks.h"
#include "base/xxh3_avx2.h"

namespace vnetfs {

namespace {

constinit thread_local HashedBytes hashed_here;

// Unused lanes cost as much as the others, so fewer blocks are hashed one by one.
constexpr std::size_t kSha256LanesMin = 3;

bool hashes_faster_in_lanes() {
#ifdef __x86_64__
  return __builtin_cpu_supports("avx2") && !Md5::can_stitch();
#else
  return false;
#endif
}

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

std::uint64_t xxh3_of_checksums(std::vector<std::uint64_t> checksums) {
  auto* bytes = reinterpret_cast<std::uint8_t*>(checksums.data());
  for (std::size_t i = 0; i < checksums.size(); ++i) store_le(bytes + i * sizeof checksums[i], checksums[i]);
  return xxh3(ByteView(bytes, std::span(checksums).size_bytes()));
}

// The successors of these functions hide the state that stitching needs, and allocate memory for each message.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

Sha256::Sha256() { SHA256_Init(&context_); }

void Sha256::update(ByteView bytes) {
  hashed_here.sha256 += bytes.size();
  SHA256_Update(&context_, bytes.data(), bytes.size());
}

Id Sha256::finish() {
  Id id;
  SHA256_Final(id.bytes.data(), &context_);
  SHA256_Init(&context_);
  return id;
}

namespace {

// The bytes that complete the block which a context of OpenSSL has begun.
std::size_t rest_of_block(const auto& context) { return (kHashBlock - context.num) % kHashBlock; }

void count_bytes(auto& context, std::size_t bytes) {
  const std::uint64_t bits = (std::uint64_t(context.Nh) << 32 | context.Nl) + 8 * bytes;
  context.Nl = static_cast<std::uint32_t>(bits);
  context.Nh = static_cast<std::uint32_t>(bits >> 32);
}

}  // namespace

bool Md5::can_stitch() {
#ifdef __x86_64__
  static const bool has_instructions = [] {
    unsigned eax = 0, ebx = 0, ecx = 0, edx = 0;
    return __get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx) != 0 && (ebx & bit_SHA) != 0 &&
           __builtin_cpu_supports("sse4.1");
  }();
  return has_instructions;
#else
  return false;
#endif
}

Md5::Md5() { MD5_Init(&context_); }

void Md5::update(ByteView bytes, std::span<Sha256* const> stitched) {
  CHECK(stitched.size() <= kStitchedMax);
  hashed_here.md5 += bytes.size();
  if (stitched.empty() || bytes.size() < 2 * kHashBlock || !can_stitch()) {
    MD5_Update(&context_, bytes.data(), bytes.size());
    for (Sha256* other : stitched) other->update(bytes);
    return;
  }
  // Each hash first completes its block, which leaves at least this many whole ones.
  const std::size_t blocks = (bytes.size() - (kHashBlock - 1)) / kHashBlock, length = blocks * kHashBlock;
  const std::size_t begin = rest_of_block(context_);
  MD5_Update(&context_, bytes.data(), begin);
  std::array<std::size_t, kStitchedMax> begins{};
  std::array<HashedBlocks, kStitchedMax> others{};
  for (std::size_t i = 0; i < stitched.size(); ++i) {
    begins[i] = rest_of_block(stitched[i]->context_);
    stitched[i]->update(bytes.first(begins[i]));
    others[i] = {stitched[i]->context_.h, bytes.data() + begins[i]};
  }
  std::array<std::uint32_t, 4> state = {context_.A, context_.B, context_.C, context_.D};
  hash_stitched_blocks({state.data(), bytes.data() + begin}, others.data(), stitched.size(), blocks);
  std::tie(context_.A, context_.B, context_.C, context_.D) = std::tuple_cat(state);
  count_bytes(context_, length);
  MD5_Update(&context_, bytes.data() + begin + length, bytes.size() - begin - length);
  for (std::size_t i = 0; i < stitched.size(); ++i) {
    hashed_here.sha256 += length;
    count_bytes(stitched[i]->context_, length);
    stitched[i]->update(bytes.subspan(begins[i] + length));
  }
}

std::array<std::uint8_t, MD5_DIGEST_LENGTH> Md5::finish() {
  std::array<std::uint8_t, MD5_DIGEST_LENGTH> digest{};
  MD5_Final(digest.data(), &context_);
  MD5_Init(&context_);
  return digest;
}

#pragma GCC diagnostic pop

Id sha256(ByteView bytes) {
  Sha256 hasher;
  hasher.update(bytes);
  return hasher.finish();
}

std::vector<Id> sha256_of_blocks(ByteView bytes) {
  std::vector<Id> hashes;
  hashes.reserve((bytes.size() + kChunkCheckBlock - 1) / kChunkCheckBlock);
  while (bytes.size() >= kSha256LanesMin * kChunkCheckBlock && hashes_faster_in_lanes()) {
    const std::size_t used = std::min(bytes.size() / kChunkCheckBlock, kSha256Lanes);
    Sha256Lanes lanes{};
    for (std::size_t i = 0; i < kSha256Lanes; ++i) lanes.messages[i] = &bytes[i % used * kChunkCheckBlock];
    sha256_in_lanes(lanes, kChunkCheckBlock);
    for (std::size_t i = 0; i < used; ++i) std::ranges::copy(lanes.hashes[i], hashes.emplace_back().bytes.begin());
    hashed_here.sha256 += used * kChunkCheckBlock;
    bytes = bytes.subspan(used * kChunkCheckBlock);
  }
  for (; !bytes.empty(); bytes = bytes.subspan(std::min(bytes.size(), kChunkCheckBlock)))
    hashes.push_back(sha256(bytes.first(std::min(bytes.size(), kChunkCheckBlock))));
  return hashes;
}

Id content_hash(ByteView bytes) {
  return bytes.size() <= kChunkCheckBlock ? sha256(bytes) : content_hash_of_blocks(sha256_of_blocks(bytes));
}

Id content_hash_of_blocks(std::span<const Id> hashes) {
  if (hashes.size() <= 1) return hashes.empty() ? sha256(ByteView()) : hashes.front();
  // With SHA-256, a small chunk that consists of these hashes would have the same id.
  static_assert(sizeof(Id) == SHA256_DIGEST_LENGTH);
  std::array<std::uint8_t, SHA512_DIGEST_LENGTH> digest{};
  CHECK(SHA512(hashes.front().bytes.data(), hashes.size_bytes(), digest.data()) != nullptr);
  Id id;
  std::copy_n(digest.begin(), id.bytes.size(), id.bytes.begin());
  return id;
}

}  // namespace vnetfs

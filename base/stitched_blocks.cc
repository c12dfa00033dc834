// Compiled with -msha. It must use no inline function that other files use too: the linker could choose this copy.
#include "base/stitched_blocks.h"

#ifdef __x86_64__
#include <immintrin.h>

#include "base/sha256_constants.h"

namespace vnetfs {

namespace {

// RFC 1321, section 3.4.
constexpr std::uint32_t kMd5Constants[64] = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391};
constexpr int kMd5Rotations[4][4] = {{7, 12, 17, 22}, {5, 9, 14, 20}, {4, 11, 16, 23}, {6, 10, 15, 21}};
// Step i of a round reads word (first + i * stride) % 16 of the block.
constexpr int kMd5FirstWords[4] = {0, 1, 5, 0}, kMd5WordStrides[4] = {1, 5, 3, 7};

// Keeps the compiler from regrouping the expression, so that this part is computed before the rest is known.
[[gnu::always_inline]] inline std::uint32_t early(std::uint32_t value) {
  asm("" : "+r"(value));
  return value;
}

[[gnu::always_inline]] inline __m128i load_words(const void* from) {
  return _mm_loadu_si128(static_cast<const __m128i*>(from));
}

struct Md5Words {
  // `b` is the result of the previous step, so as few operations as possible depend on it.
  template <int kStep>
  [[gnu::always_inline]] void step(const std::uint8_t* block) {
    constexpr int kRound = kStep / 16, kRotation = kMd5Rotations[kRound][kStep % 4];
    constexpr int kWord = (kMd5FirstWords[kRound] + kStep * kMd5WordStrides[kRound]) % 16;
    std::uint32_t& a = words[(64 - kStep) % 4];
    const std::uint32_t b = words[(65 - kStep) % 4], c = words[(66 - kStep) % 4], d = words[(67 - kStep) % 4];
    std::uint32_t sum = 0;
    __builtin_memcpy(&sum, block + 4 * kWord, sizeof(sum));
    sum += a + kMd5Constants[kStep];
    if constexpr (kRound == 0) sum = early(sum) + ((early(c ^ d) & b) ^ d);
    if constexpr (kRound == 1) sum = early(sum + (c & ~d)) + (b & d);
    if constexpr (kRound == 2) sum = early(sum) + (early(c ^ d) ^ b);
    if constexpr (kRound == 3) sum = early(sum) + ((b | ~d) ^ c);
    a = b + (sum << kRotation | sum >> (32 - kRotation));
  }

  std::uint32_t words[4];
};

// The instructions keep the working variables in two registers, from the highest word to the lowest.
struct Sha256Words {
  static Sha256Words of(const std::uint32_t* state) {
    const std::uint32_t abef[4] = {state[5], state[4], state[1], state[0]};
    const std::uint32_t cdgh[4] = {state[7], state[6], state[3], state[2]};
    return {load_words(abef), load_words(cdgh), {}};
  }

  void copy_to(std::uint32_t* state) const {
    _mm_storeu_si128(reinterpret_cast<__m128i*>(state), _mm_shuffle_epi32(_mm_unpackhi_epi64(cdgh, abef), 0x1b));
    _mm_storeu_si128(reinterpret_cast<__m128i*>(state + 4), _mm_shuffle_epi32(_mm_unpacklo_epi64(cdgh, abef), 0x1b));
  }

  template <int kGroup>
  [[gnu::always_inline]] void four_rounds(const std::uint8_t* block) {
    __m128i& next = schedule[kGroup % 4];
    if constexpr (kGroup < 4) {
      const __m128i from_big_endian = _mm_set_epi64x(0x0c0d0e0f08090a0b, 0x0405060700010203);
      next = _mm_shuffle_epi8(load_words(block + 16 * kGroup), from_big_endian);
    } else {
      const __m128i last = schedule[(kGroup + 3) % 4];
      const __m128i seven_before = _mm_alignr_epi8(last, schedule[(kGroup + 2) % 4], 4);
      const __m128i partial = _mm_add_epi32(_mm_sha256msg1_epu32(next, schedule[(kGroup + 1) % 4]), seven_before);
      next = _mm_sha256msg2_epu32(partial, last);
    }
    const __m128i added = _mm_add_epi32(next, load_words(kSha256Constants + 4 * kGroup));
    cdgh = _mm_sha256rnds2_epu32(cdgh, abef, added);
    abef = _mm_sha256rnds2_epu32(abef, cdgh, _mm_shuffle_epi32(added, 0x0e));
  }

  __m128i abef, cdgh;
  __m128i schedule[4];  // the last 16 words
};

// Both algorithms have 64 steps for a block. Alternating between them lets the processor overlap them.
template <bool kTwo, int kGroup = 0>
[[gnu::always_inline]] inline void hash_block(Md5Words& md5, Sha256Words& first, Sha256Words& second,
                                              const std::uint8_t* const (&blocks)[3]) {
  first.four_rounds<kGroup>(blocks[1]);
  md5.step<4 * kGroup>(blocks[0]);
  md5.step<4 * kGroup + 1>(blocks[0]);
  if constexpr (kTwo) second.four_rounds<kGroup>(blocks[2]);
  md5.step<4 * kGroup + 2>(blocks[0]);
  md5.step<4 * kGroup + 3>(blocks[0]);
  if constexpr (kGroup < 15) hash_block<kTwo, kGroup + 1>(md5, first, second, blocks);
}

[[gnu::always_inline]] inline void add_state(Sha256Words& to, const Sha256Words& before) {
  to.abef = _mm_add_epi32(to.abef, before.abef);
  to.cdgh = _mm_add_epi32(to.cdgh, before.cdgh);
}

template <bool kTwo>
void hash_blocks(HashedBlocks of_md5, HashedBlocks of_first, HashedBlocks of_second, std::size_t count) {
  Md5Words md5{{of_md5.state[0], of_md5.state[1], of_md5.state[2], of_md5.state[3]}};
  Sha256Words first = Sha256Words::of(of_first.state), second = Sha256Words::of(of_second.state);
  for (std::size_t at = 0; at < count * kHashBlock; at += kHashBlock) {
    const Md5Words md5_before = md5;
    const Sha256Words first_before = first, second_before = second;
    hash_block<kTwo>(md5, first, second, {of_md5.bytes + at, of_first.bytes + at, of_second.bytes + at});
#pragma GCC unroll 4
    for (int i = 0; i < 4; ++i) md5.words[i] += md5_before.words[i];
    add_state(first, first_before);
    if constexpr (kTwo) add_state(second, second_before);
  }
  for (int i = 0; i < 4; ++i) of_md5.state[i] = md5.words[i];
  first.copy_to(of_first.state);
  if constexpr (kTwo) second.copy_to(of_second.state);
}

}  // namespace

void hash_stitched_blocks(HashedBlocks md5, const HashedBlocks* sha256, std::size_t sha256_count, std::size_t blocks) {
  if (sha256_count == 1) return hash_blocks<false>(md5, sha256[0], sha256[0], blocks);
  hash_blocks<true>(md5, sha256[0], sha256[1], blocks);
}

}  // namespace vnetfs
#else
void vnetfs::hash_stitched_blocks(HashedBlocks, const HashedBlocks*, std::size_t, std::size_t) { __builtin_trap(); }
#endif

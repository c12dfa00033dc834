// Compiled with -mavx2. It must use no inline function that other files use too: the linker could choose this copy.
#include "base/sha256_lanes.h"

#ifdef __x86_64__
#include <immintrin.h>

#include "base/sha256_constants.h"

namespace vnetfs {

namespace {

// One word of each message. Registers of 512 bits would slow down the clock of the processors that run this code.
using Words = std::uint32_t __attribute__((vector_size(32)));

template <int kBits>
[[gnu::always_inline]] inline Words rotated(Words words) {
  return words >> kBits | words << (32 - kBits);
}

// Transposes the 16 words of a block of each message.
[[gnu::always_inline]] inline void load_block(const Sha256Lanes& lanes, std::size_t offset, Words (&schedule)[16]) {
  const __m256i from_big_endian =
      _mm256_set_epi64x(0x0c0d0e0f08090a0b, 0x0405060700010203, 0x0c0d0e0f08090a0b, 0x0405060700010203);
#pragma GCC unroll 4
  for (std::size_t word = 0; word < 16; word += 4) {
    __m256i rows[4];
#pragma GCC unroll 4
    for (std::size_t i = 0; i < 4; ++i) {
      const auto* low = reinterpret_cast<const __m128i*>(lanes.messages[i] + offset + 4 * word);
      const auto* high = reinterpret_cast<const __m128i*>(lanes.messages[i + 4] + offset + 4 * word);
      rows[i] = _mm256_shuffle_epi8(_mm256_loadu2_m128i(high, low), from_big_endian);
    }
    const __m256i front[2] = {_mm256_unpacklo_epi32(rows[0], rows[1]), _mm256_unpacklo_epi32(rows[2], rows[3])};
    const __m256i back[2] = {_mm256_unpackhi_epi32(rows[0], rows[1]), _mm256_unpackhi_epi32(rows[2], rows[3])};
    schedule[word] = Words(_mm256_unpacklo_epi64(front[0], front[1]));
    schedule[word + 1] = Words(_mm256_unpackhi_epi64(front[0], front[1]));
    schedule[word + 2] = Words(_mm256_unpacklo_epi64(back[0], back[1]));
    schedule[word + 3] = Words(_mm256_unpackhi_epi64(back[0], back[1]));
  }
}

// FIPS 180-4, section 6.2.2. `schedule` has the block, and then the last 16 words.
[[gnu::always_inline]] inline void compress(Words (&state)[8], Words (&schedule)[16]) {
  Words a = state[0], b = state[1], c = state[2], d = state[3], e = state[4], f = state[5], g = state[6], h = state[7];
  for (int first = 0; first < 64; first += 16) {
#pragma GCC unroll 16
    for (int i = 0; i < 16; ++i) {
      if (first > 0) {
        const Words early = schedule[(i + 1) % 16], late = schedule[(i + 14) % 16];
        schedule[i] += (rotated<7>(early) ^ rotated<18>(early) ^ early >> 3) + schedule[(i + 9) % 16] +
                       (rotated<17>(late) ^ rotated<19>(late) ^ late >> 10);
      }
      const Words t1 = h + kSha256Constants[first + i] + schedule[i] + (((f ^ g) & e) ^ g) +
                       (rotated<6>(e) ^ rotated<11>(e) ^ rotated<25>(e));
      const Words t2 = (rotated<2>(a) ^ rotated<13>(a) ^ rotated<22>(a)) + (((a ^ b) & (b ^ c)) ^ b);
      h = g, g = f, f = e, e = d + t1, d = c, c = b, b = a, a = t1 + t2;
    }
  }
  state[0] += a, state[1] += b, state[2] += c, state[3] += d, state[4] += e, state[5] += f, state[6] += g,
      state[7] += h;
}

[[gnu::always_inline]] inline void hash_messages(Sha256Lanes& lanes, std::size_t length) {
  Words state[8], schedule[16];
  for (int i = 0; i < 8; ++i) state[i] = Words{} + kSha256InitialState[i];
  for (std::size_t offset = 0; offset <= length; offset += 64) {
    if (offset < length) {
      load_block(lanes, offset, schedule);
    } else {
      // The padding: one bit, zeros, and the length in bits.
      for (Words& words : schedule) words = Words{};
      schedule[0] += 0x80000000;
      schedule[14] += static_cast<std::uint32_t>(length >> 29);
      schedule[15] += static_cast<std::uint32_t>(length << 3);
    }
    compress(state, schedule);
  }
  for (std::size_t lane = 0; lane < kSha256Lanes; ++lane) {
    for (std::size_t i = 0; i < 8; ++i) {
      const std::uint32_t word = __builtin_bswap32(state[i][lane]);
      __builtin_memcpy(lanes.hashes[lane] + 4 * i, &word, sizeof word);
    }
  }
}

// AVX-512 rotates, and combines three inputs, with one instruction each.
[[gnu::target("avx512f,avx512vl")]] void hash_with_avx512(Sha256Lanes& lanes, std::size_t length) {
  hash_messages(lanes, length);
}

}  // namespace

void sha256_in_lanes(Sha256Lanes& lanes, std::size_t length) {
  if (__builtin_cpu_supports("avx512vl")) return hash_with_avx512(lanes, length);
  hash_messages(lanes, length);
}

}  // namespace vnetfs
#else
void vnetfs::sha256_in_lanes(Sha256Lanes&, std::size_t) { __builtin_trap(); }
#endif

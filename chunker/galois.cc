#include "chunker/galois.h"

#if defined(__x86_64__)
#include <immintrin.h>
#elif defined(__aarch64__)
#include <arm_neon.h>
#endif

#include <algorithm>
#include <cstring>

#include "base/check.h"

namespace vnetfs::chunker::galois {
namespace {

constexpr unsigned kPolynomial = 0x11D, kOrder = 255;

// Powers and logarithms to the base 2. The powers are repeated, so that the sum of two logarithms is an index.
struct Logarithms {
  std::array<std::uint8_t, 2 * kOrder> power{};
  std::array<unsigned, 256> of{};

  constexpr Logarithms() {
    for (unsigned i = 0, value = 1; i < kOrder; ++i) {
      power[i] = power[i + kOrder] = static_cast<std::uint8_t>(value);
      of[value] = i;
      value = value << 1 ^ (value >= 0x80 ? kPolynomial : 0);
    }
  }
};
constexpr Logarithms kLogarithms;

// look_up() replaces each byte of a vector, which is less than 16, by that entry of the table.
#if defined(__x86_64__)
#define VORTEX_VECTOR_CODE [[gnu::target("avx2")]]
using Vector = std::uint8_t __attribute__((vector_size(32)));
bool has_vectors() { return __builtin_cpu_supports("avx2"); }
VORTEX_VECTOR_CODE inline Vector look_up(const std::uint8_t* table, Vector indexes) {
  const __m256i twice = _mm256_broadcastsi128_si256(_mm_loadu_si128(reinterpret_cast<const __m128i*>(table)));
  return Vector(_mm256_shuffle_epi8(twice, __m256i(indexes)));
}
#elif defined(__aarch64__)
#define VORTEX_VECTOR_CODE
using Vector = uint8x16_t;
bool has_vectors() { return true; }
inline Vector look_up(const std::uint8_t* table, Vector indexes) { return vqtbl1q_u8(vld1q_u8(table), indexes); }
#else
#define VORTEX_VECTOR_CODE
using Vector = std::uint8_t;
bool has_vectors() { return false; }
inline Vector look_up(const std::uint8_t* table, Vector index) { return table[index]; }
#endif

// Two vectors share each table that is loaded.
constexpr std::size_t kStep = 2 * sizeof(Vector);

// The sums stay in registers, so each input is read once for all rows.
template <std::size_t Rows>
VORTEX_VECTOR_CODE void multiply_rows(const ProductTable* matrix, std::span<const std::uint8_t* const> in,
                                      std::uint8_t* const* out, std::size_t size) {
  for (std::size_t at = 0; at < size; at += kStep) {
    Vector first[Rows], second[Rows];
#pragma GCC unroll 4
    for (std::size_t row = 0; row < Rows; ++row) first[row] = second[row] = Vector{};
    for (std::size_t i = 0; i < in.size(); ++i) {
      Vector a, b;
      std::memcpy(&a, in[i] + at, sizeof a);
      std::memcpy(&b, in[i] + at + sizeof a, sizeof b);
#pragma GCC unroll 4
      for (std::size_t row = 0; row < Rows; ++row) {
        const ProductTable& table = matrix[row * in.size() + i];
        first[row] ^= look_up(table.low.data(), a & 15) ^ look_up(table.high.data(), a >> 4);
        second[row] ^= look_up(table.low.data(), b & 15) ^ look_up(table.high.data(), b >> 4);
      }
    }
#pragma GCC unroll 4
    for (std::size_t row = 0; row < Rows; ++row) {
      const Vector a = first[row], b = second[row];
      std::memcpy(out[row] + at, &a, sizeof a);
      std::memcpy(out[row] + at + sizeof a, &b, sizeof b);
    }
  }
}
#undef VORTEX_VECTOR_CODE

constexpr std::array kKernels = {&multiply_rows<1>, &multiply_rows<2>, &multiply_rows<3>, &multiply_rows<4>};

}  // namespace

std::uint8_t multiply(std::uint8_t a, std::uint8_t b) {
  return a == 0 || b == 0 ? 0 : kLogarithms.power[kLogarithms.of[a] + kLogarithms.of[b]];
}

std::uint8_t inverse(std::uint8_t a) {
  CHECK(a != 0);
  return kLogarithms.power[kOrder - kLogarithms.of[a]];
}

// Gauss-Jordan elimination: the steps that turn the matrix into the identity turn the identity into the inverse.
std::vector<std::uint8_t> invert_matrix(std::vector<std::uint8_t> matrix, std::size_t size) {
  CHECK(matrix.size() == size * size);
  std::vector<std::uint8_t> result(size * size);
  for (std::size_t i = 0; i < size; ++i) result[i * size + i] = 1;
  auto add_row = [&](std::size_t from, std::uint8_t factor, std::size_t to) {
    for (auto* each : {&matrix, &result})
      for (std::size_t i = 0; i < size; ++i) (*each)[to * size + i] ^= multiply(factor, (*each)[from * size + i]);
  };
  for (std::size_t i = 0; i < size; ++i) {
    const std::uint8_t& pivot = matrix[i * size + i];
    for (std::size_t row = i + 1; row < size && pivot == 0; ++row) add_row(row, 1, i);
    add_row(i, inverse(pivot) ^ 1, i);  // divides the row by the pivot
    for (std::size_t row = 0; row < size; ++row)
      if (row != i) add_row(i, matrix[row * size + i], row);
  }
  return result;
}

std::vector<ProductTable> product_tables(std::span<const std::uint8_t> matrix) {
  std::vector<ProductTable> tables(matrix.size());
  for (std::size_t i = 0; i < matrix.size(); ++i) {
    for (std::uint8_t half = 0; half < 16; ++half) {
      tables[i].low[half] = multiply(matrix[i], half);
      tables[i].high[half] = multiply(matrix[i], static_cast<std::uint8_t>(half << 4));
    }
  }
  return tables;
}

void multiply_buffers(std::span<const ProductTable> matrix, std::span<const std::uint8_t* const> in,
                      std::span<std::uint8_t* const> out, std::size_t size) {
  CHECK(!in.empty() && matrix.size() == in.size() * out.size());
  const std::size_t whole = has_vectors() ? size - size % kStep : 0;
  for (std::size_t row = 0; row < out.size() && whole > 0; row += kKernels.size())
    kKernels[std::min(kKernels.size(), out.size() - row) - 1](&matrix[row * in.size()], in, &out[row], whole);
  for (std::size_t row = 0; row < out.size(); ++row) {
    std::uint8_t* to = out[row];
    std::fill(to + whole, to + size, std::uint8_t(0));
    for (std::size_t i = 0; i < in.size(); ++i) {
      const ProductTable& table = matrix[row * in.size() + i];
      const std::uint8_t* from = in[i];
      for (std::size_t at = whole; at < size; ++at)
        to[at] ^= static_cast<std::uint8_t>(table.low[from[at] & 15] ^ table.high[from[at] >> 4]);
    }
  }
}

}  // namespace vnetfs::chunker::galois

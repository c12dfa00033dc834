// Arithmetic in GF(256), modulo x^8 + x^4 + x^3 + x^2 + 1. Addition is exclusive or. Matrices are stored row by row.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace vnetfs::chunker::galois {

std::uint8_t multiply(std::uint8_t a, std::uint8_t b);
// `a` must not be 0.
std::uint8_t inverse(std::uint8_t a);
// The matrix has `size` rows and columns, and must be invertible.
std::vector<std::uint8_t> invert_matrix(std::vector<std::uint8_t> matrix, std::size_t size);

// The products of one coefficient with all values of the low and of the high half of a byte.
struct ProductTable {
  std::array<std::uint8_t, 16> low, high;
};
std::vector<ProductTable> product_tables(std::span<const std::uint8_t> matrix);

// Sets each output to the sum of the inputs times its row of the matrix, with AVX2 or NEON if the processor has it.
// All buffers have `size` bytes, at any alignment. No output overlaps an input.
void multiply_buffers(std::span<const ProductTable> matrix, std::span<const std::uint8_t* const> in,
                      std::span<std::uint8_t* const> out, std::size_t size);

}  // namespace vnetfs::chunker::galois

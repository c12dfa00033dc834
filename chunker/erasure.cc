#include "chunker/erasure.h"

#include <algorithm>
#include <array>

#include "base/check.h"
#include "base/limits.h"

namespace vnetfs::chunker {
namespace {

constexpr std::size_t kShardAlignment = 64;
// Zeros are only needed if data shards are empty, and shards are not longer than this then.
constexpr std::size_t kZerosMax = kShardAlignment * (kShardsMax + 1);
alignas(64) constexpr std::array<std::uint8_t, kZerosMax> kZeros{};

// Treats shards that end early as padded with zeros, without copying them: works on ranges of columns in which each
// input is either present or all zeros.
void multiply_ragged(std::span<const ByteView> in, std::span<const MutableBytes> out,
                     std::span<const galois::ProductTable> tables) {
  std::size_t end = 0;
  for (MutableBytes to : out) end = std::max(end, to.size());
  std::size_t begin = 0;
  while (begin < end) {
    std::size_t stop = end;
    for (ByteView from : in)
      if (from.size() > begin) stop = std::min(stop, from.size());
    for (MutableBytes to : out)
      if (to.size() > begin) stop = std::min(stop, to.size());
    std::array<const std::uint8_t*, kShardsMax> inputs{};
    std::array<std::uint8_t*, kShardsMax> outputs{};
    // Receives output for shards that have ended.
    std::array<std::uint8_t, kZerosMax> nowhere;
    for (std::size_t i = 0; i < in.size(); ++i) {
      bool there = in[i].size() > begin;
      CHECK(there || stop - begin <= kZerosMax);
      inputs[i] = there ? in[i].data() + begin : kZeros.data();
    }
    for (std::size_t i = 0; i < out.size(); ++i) {
      bool there = out[i].size() > begin;
      CHECK(there || stop - begin <= kZerosMax);
      outputs[i] = there ? out[i].data() + begin : nowhere.data();
    }
    galois::multiply_buffers(tables, std::span(inputs).first(in.size()), std::span(outputs).first(out.size()),
                             stop - begin);
    begin = stop;
  }
}

}  // namespace

std::size_t shard_data_size(CodePolicy code, std::size_t data_size) {
  std::size_t share = (data_size + code.data - 1) / code.data;
  return (share + kShardAlignment - 1) / kShardAlignment * kShardAlignment;
}

std::size_t shard_data_size(CodePolicy code, std::size_t data_size, int index) {
  CHECK(index >= 0 && index < code.shards());
  std::size_t full = shard_data_size(code, data_size);
  if (index >= code.data) return full;
  std::size_t begin = std::min(full * static_cast<std::size_t>(index), data_size);
  return std::min(full, data_size - begin);
}

ErasureCode::ErasureCode(CodePolicy policy) : policy_(policy) {
  CHECK(policy.coded() && validate(policy).ok());
  auto k = static_cast<std::size_t>(policy.data), m = static_cast<std::size_t>(policy.parity);
  matrix_.resize((k + m) * k);
  for (std::size_t i = 0; i < k; ++i) {
    matrix_[i * k + i] = 1;
    for (std::size_t row = k; row < k + m; ++row)
      matrix_[row * k + i] = galois::inverse(static_cast<std::uint8_t>(row ^ i));
  }
  tables_ = galois::product_tables(std::span(matrix_).subspan(k * k));
}

void ErasureCode::encode(std::span<const ByteView> data, std::span<const MutableBytes> parity) const {
  CHECK(data.size() == policy_.data && parity.size() == policy_.parity);
  multiply_ragged(data, parity, tables_);
}

std::vector<std::uint8_t> ErasureCode::coefficients(std::span<const int> source_indexes,
                                                    std::span<const int> wanted) const {
  std::size_t k = policy_.data;
  auto row_of = [this, k](int index) { return matrix_.data() + static_cast<std::size_t>(index) * k; };
  std::vector<std::uint8_t> rows, result(wanted.size() * k);
  for (int index : source_indexes) rows.insert(rows.end(), row_of(index), row_of(index) + k);
  const std::vector<std::uint8_t> inverse = galois::invert_matrix(std::move(rows), k);
  // A wanted shard is its matrix row times the data, and the data is the inverse matrix times the sources.
  for (std::size_t w = 0; w < wanted.size(); ++w)
    for (std::size_t i = 0; i < k; ++i)
      for (std::size_t j = 0; j < k; ++j)
        result[w * k + i] ^= galois::multiply(row_of(wanted[w])[j], inverse[j * k + i]);
  return result;
}

void ErasureCode::reconstruct(std::span<const int> source_indexes, std::span<const ByteView> sources,
                              std::span<const int> wanted, std::span<const MutableBytes> outs) const {
  CHECK(source_indexes.size() == policy_.data && sources.size() == policy_.data);
  CHECK(wanted.size() == outs.size() && wanted.size() <= policy_.parity);
  ShardSet seen = 0;
  auto once = [this, &seen](int index) {
    CHECK(index >= 0 && index < policy_.shards() && (seen >> index & 1) == 0);
    seen |= ShardSet(1) << index;
  };
  for (int index : source_indexes) once(index);
  for (int index : wanted) once(index);
  for (MutableBytes out : outs) CHECK(out.size() <= kChunkStoredMax);
  if (wanted.empty()) return;
  multiply_ragged(sources, outs, galois::product_tables(coefficients(source_indexes, wanted)));
}

}  // namespace vnetfs::chunker

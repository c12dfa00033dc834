// Reed-Solomon codes over bytes: k data shards and m parity shards, any k of which are enough to restore all. The code
// is systematic: the data shards are the data, divided into k parts.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "chunker/galois.h"
#include "chunker/policy.h"

namespace vnetfs::chunker {

// A set of shard indexes, as bits.
using ShardSet = std::uint64_t;
static_assert(kShardsMax <= 64);

// Size of parity shards and full data shards for `data_size` bytes: a multiple of 64.
std::size_t shard_data_size(CodePolicy code, std::size_t data_size);
// Actual size of shard `index`. The last data shards may be shorter or empty; the code treats them as padded with
// zeros.
std::size_t shard_data_size(CodePolicy code, std::size_t data_size, int index);

// Immutable, so it can be used from any thread.
class ErasureCode {
 public:
  // The policy must be valid, with at least one data shard.
  explicit ErasureCode(CodePolicy policy);

  CodePolicy policy() const { return policy_; }
  std::size_t shard_size(std::size_t data_size) const { return shard_data_size(policy_, data_size); }
  std::size_t shard_size(std::size_t data_size, int index) const { return shard_data_size(policy_, data_size, index); }

  // Computes a range of columns of all parity shards from that of all data shards. Spans of data may be shorter only
  // where their shard ends.
  void encode(std::span<const ByteView> data, std::span<const MutableBytes> parity) const;

  // Restores the shards `wanted` (at most as many as there are parity shards) from k others. All spans cover the same
  // range of columns; `sources[i]` belongs to shard `source_indexes[i]`. Spans may be shorter only where their shard
  // ends, as given by shard_size().
  void reconstruct(std::span<const int> source_indexes, std::span<const ByteView> sources, std::span<const int> wanted,
                   std::span<const MutableBytes> outs) const;

 private:
  // One row of coefficients over the source shards for each wanted shard.
  std::vector<std::uint8_t> coefficients(std::span<const int> source_indexes, std::span<const int> wanted) const;

  CodePolicy policy_;
  std::vector<std::uint8_t> matrix_;          // k + m rows of k coefficients: the identity, then a Cauchy matrix
  std::vector<galois::ProductTable> tables_;  // of the parity rows
};

}  // namespace vnetfs::chunker

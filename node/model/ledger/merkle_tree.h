// Merkle trees and their proofs, as in RFC 6962.
#pragma once

#include <bit>
#include <string_view>
#include <vector>

#include "base/codec.h"
#include "base/id.h"

namespace vnetfs::node {

Id leaf_hash(std::string_view entry);

// Keeps only what is needed to extend the tree.
struct MerkleTree {
  std::uint64_t size = 0;
  std::vector<Id> peaks;  // the hashes of the complete subtrees, the largest first: one for each bit of the size

  void append(Id leaf);
  Id root() const;
  bool consistent() const { return std::ssize(peaks) == std::popcount(size); }
  VORTEX_FIELDS(size, peaks)
};

// Computes a proof from a sequence of leaves, in logarithmic memory.
class MerkleProver {
 public:
  // That the leaf behind those of `before` is in the tree of this size, which must be larger.
  static MerkleProver inclusion(const MerkleTree& before, std::uint64_t size);
  // That `before` is the beginning of the tree of this size, which must not be smaller.
  static MerkleProver consistency(const MerkleTree& before, std::uint64_t size);

  // Call it for all leaves behind those of `before`, in order.
  void add(const Id& leaf);
  std::vector<Id> proof() const;

 private:
  struct Subtree {
    std::uint64_t first = 0, end = 0;
    MerkleTree tree;
  };
  explicit MerkleProver(const MerkleTree& before) : before_(before), next_(before.size) {}

  MerkleTree before_;
  std::uint64_t next_;
  std::vector<Subtree> subtrees_;  // from the root down
};

bool proves_inclusion(const std::vector<Id>& proof, Id leaf, std::uint64_t index, std::uint64_t size, const Id& root);

}  // namespace vnetfs::node

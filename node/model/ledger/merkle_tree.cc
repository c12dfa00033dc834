#include "node/model/ledger/merkle_tree.h"

#include <algorithm>

#include "base/hash.h"

namespace vnetfs::node {

namespace {

Id parent_hash(const Id& left, const Id& right) {
  std::array<std::uint8_t, 1 + 2 * Id::kSize> bytes{1};
  std::ranges::copy(right.bytes, std::ranges::copy(left.bytes, bytes.begin() + 1).out);
  return sha256(bytes);
}

// Where the right half of a subtree with at least two leaves begins.
std::uint64_t split_of(std::uint64_t first, std::uint64_t end) { return first + std::bit_floor(end - first - 1); }

// The subtrees beside the path from the root to a leaf, as ranges of leaves.
std::vector<std::pair<std::uint64_t, std::uint64_t>> siblings_of(std::uint64_t index, std::uint64_t size) {
  std::vector<std::pair<std::uint64_t, std::uint64_t>> siblings;
  for (std::uint64_t first = 0, end = size; end - first > 1;) {
    const std::uint64_t split = split_of(first, end);
    if (index < split) siblings.emplace_back(split, std::exchange(end, split));
    if (index >= split) siblings.emplace_back(std::exchange(first, split), split);
  }
  return siblings;
}

}  // namespace

Id leaf_hash(std::string_view entry) { return sha256(as_bytes(std::string(1, '\0').append(entry))); }

void MerkleTree::append(Id leaf) {
  for (std::uint64_t bits = size++; bits & 1; bits >>= 1) {
    leaf = parent_hash(peaks.back(), leaf);
    peaks.pop_back();
  }
  peaks.push_back(leaf);
}

Id MerkleTree::root() const {
  if (peaks.empty()) return sha256(ByteView());
  Id hash = peaks.back();
  for (std::size_t i = peaks.size() - 1; i > 0; --i) hash = parent_hash(peaks[i - 1], hash);
  return hash;
}

MerkleProver MerkleProver::inclusion(const MerkleTree& before, std::uint64_t size) {
  MerkleProver prover(before);
  for (const auto& [first, end] : siblings_of(before.size, size)) prover.subtrees_.push_back({first, end});
  return prover;
}

MerkleProver MerkleProver::consistency(const MerkleTree& before, std::uint64_t size) {
  MerkleProver prover(before);
  std::uint64_t first = 0, end = size;
  while (before.size != 0 && before.size != end) {
    const std::uint64_t split = split_of(first, end);
    if (before.size <= split) prover.subtrees_.push_back({split, std::exchange(end, split)});
    if (before.size > split) prover.subtrees_.push_back({std::exchange(first, split), split});
  }
  if (first != 0) prover.subtrees_.push_back({first, end});
  return prover;
}

void MerkleProver::add(const Id& leaf) {
  for (Subtree& subtree : subtrees_)
    if (subtree.first <= next_ && next_ < subtree.end) subtree.tree.append(leaf);
  ++next_;
}

// The subtrees within the earlier tree are its peaks, in their order.
std::vector<Id> MerkleProver::proof() const {
  std::vector<Id> hashes;
  std::size_t peak = 0;
  for (const Subtree& subtree : subtrees_)
    hashes.push_back(subtree.end <= before_.size ? before_.peaks[peak++] : subtree.tree.root());
  std::ranges::reverse(hashes);
  return hashes;
}

bool proves_inclusion(const std::vector<Id>& proof, Id leaf, std::uint64_t index, std::uint64_t size, const Id& root) {
  const auto siblings = siblings_of(index, size);
  if (index >= size || proof.size() != siblings.size()) return false;
  auto sibling = siblings.rbegin();
  for (const Id& hash : proof) leaf = (sibling++)->first > index ? parent_hash(leaf, hash) : parent_hash(hash, leaf);
  return leaf == root;
}

}  // namespace vnetfs::node

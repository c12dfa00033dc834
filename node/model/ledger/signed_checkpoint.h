// Checkpoints and proofs of a ledger, in the formats of C2SP (docs/formats/ledger.md).
#pragma once

#include <string>

#include "net/identity.h"
#include "node/model/ledger/merkle_tree.h"

namespace vnetfs::node {

struct SignedCheckpoint {
  net::PublicKey key{};
  std::uint64_t size = 0;
  Id root;
  std::string text;

  static SignedCheckpoint sign(const net::Identity& signer, const MerkleTree& tree);
  // `damaged` unless it is signed by the key that its origin names. Ignores other signatures, such as a witness's.
  static Result<SignedCheckpoint> parse(std::string_view text);

  // The key in the form that verifiers and witnesses are configured with.
  std::string signer() const;
  // What a witness needs to advance from a checkpoint of this size.
  std::string witness_request(std::uint64_t old_size, const std::vector<Id>& consistency) const;
};

struct EntryProof {
  static constexpr std::string_view kFirstLine = "c2sp.org/tlog-proof@v1";
  std::string entry;
  std::uint64_t index = 0;
  std::vector<Id> hashes;
  SignedCheckpoint checkpoint;

  std::string to_text() const;
  // `damaged` unless it proves that its checkpoint covers the entry.
  static Result<EntryProof> parse(std::string_view text);
};

}  // namespace vnetfs::node

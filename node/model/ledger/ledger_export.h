// Reads an export of a ledger: its entries, an empty line, and its checkpoint.
#pragma once

#include <functional>
#include <iosfwd>

#include "node/model/ledger/signed_checkpoint.h"

namespace vnetfs::node {

// Gets an entry, and the tree of those before it.
using VisitEntry = std::function<Status(const std::string& entry, const MerkleTree& before)>;

// Entries that a recovery has lost. Their hashes are lost with them, so a later checkpoint proves only the entries
// behind the gap.
struct LedgerGap {
  std::uint64_t first = 0;
  MerkleTree tree;  // ends with the last of them

  std::string to_line() const;  // of an export
  std::string to_text() const;  // for people
};
using VisitGap = std::function<Status(const LedgerGap& gap)>;
// A VisitGap for readers that need all entries.
inline Status refuse_gap(const LedgerGap& gap) { return Error(Code::damaged, gap.to_text()); }

// `damaged` unless the checkpoint covers exactly these entries; only then can those behind the last gap be relied on.
Result<SignedCheckpoint> read_export(std::istream& stream, const VisitEntry& visit,
                                     const VisitGap& visit_gap = refuse_gap);

// The rest of a stream that should be a checkpoint or a proof. What is too long for these is cut off.
std::string read_signed_text(std::istream& stream);

}  // namespace vnetfs::node

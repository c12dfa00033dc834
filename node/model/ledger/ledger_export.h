// Reads an export of a ledger: its entries, an empty line, and its checkpoint.
#pragma once

#include <functional>
#include <iosfwd>

#include "node/model/ledger/signed_checkpoint.h"

namespace vnetfs::node {

// Gets an entry, and the tree of those before it.
using VisitEntry = std::function<Status(const std::string& entry, const MerkleTree& before)>;

// `damaged` unless the checkpoint covers exactly these entries; only then can they be relied on.
Result<SignedCheckpoint> read_export(std::istream& stream, const VisitEntry& visit);

// The rest of a stream that should be a checkpoint or a proof. What is too long for these is cut off.
std::string read_signed_text(std::istream& stream);

}  // namespace vnetfs::node

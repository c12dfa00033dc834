#include "node/model/ledger/ledger_export.h"

#include <istream>

#include "node/model/ledger/ledger_event.h"

namespace vnetfs::node {

std::string read_signed_text(std::istream& stream) {
  std::string text(2 * kLedgerEntryMax, '\0');
  text.resize(static_cast<std::size_t>(stream.read(text.data(), std::ssize(text)).gcount()));
  return text;
}

Result<SignedCheckpoint> read_export(std::istream& stream, const VisitEntry& visit) {
  MerkleTree tree;
  std::string line(kLedgerEntryMax + 1, '\0');
  while (stream.getline(line.data(), std::ssize(line)) && stream.gcount() > 1) {
    const std::string entry = line.substr(0, static_cast<std::size_t>(stream.gcount() - 1));
    RETURN_IF_ERROR(visit(entry, tree));
    tree.append(leaf_hash(entry));
  }
  ASSIGN_OR_RETURN(SignedCheckpoint checkpoint, SignedCheckpoint::parse(read_signed_text(stream)));
  if (checkpoint.size != tree.size)
    return Error(Code::damaged, "it has " + std::to_string(tree.size) + " entries, but its checkpoint covers " +
                                    std::to_string(checkpoint.size));
  if (checkpoint.root != tree.root())
    return Error(Code::damaged, "its entries are not those that its checkpoint covers");
  return checkpoint;
}

}  // namespace vnetfs::node

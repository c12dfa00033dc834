#include "node/model/ledger/ledger_export.h"

#include <istream>

#include "node/model/ledger/ledger_event.h"
#include "node/model/ledger/text_fields.h"

namespace vnetfs::node {

namespace {

// An entry begins with a time.
constexpr std::string_view kGapPrefix = "lost\t";

Result<LedgerGap> parse_gap(std::uint64_t first, std::string_view fields) {
  const Error invalid(Code::damaged, "the line for lost entries at " + std::to_string(first) + " is invalid");
  LedgerGap gap{first, {.size = decimal_field(take_field(fields, '\t')).value_or(0)}};
  while (!fields.empty()) {
    const std::optional<Id> peak = Id::from_hex(take_field(fields, '\t'));
    if (!peak) return invalid;
    gap.tree.peaks.push_back(*peak);
  }
  if (gap.tree.size <= first || gap.tree.size > INT64_MAX || !gap.tree.consistent()) return invalid;
  return gap;
}

}  // namespace

std::string LedgerGap::to_line() const {
  std::string line = std::string(kGapPrefix) + std::to_string(tree.size);
  for (const Id& peak : tree.peaks) line += '\t' + peak.hex();
  return line;
}

std::string LedgerGap::to_text() const {
  if (first + 1 == tree.size) return "entry " + std::to_string(first) + " of the ledger is lost";
  return "entries " + std::to_string(first) + " to " + std::to_string(tree.size - 1) + " of the ledger are lost";
}

std::string read_signed_text(std::istream& stream) {
  std::string text(2 * kLedgerEntryMax, '\0');
  text.resize(static_cast<std::size_t>(stream.read(text.data(), std::ssize(text)).gcount()));
  return text;
}

Result<SignedCheckpoint> read_export(std::istream& stream, const VisitEntry& visit, const VisitGap& visit_gap) {
  MerkleTree tree;
  std::string line(kLedgerEntryMax + 1, '\0');
  while (stream.getline(line.data(), std::ssize(line)) && stream.gcount() > 1) {
    const std::string entry = line.substr(0, static_cast<std::size_t>(stream.gcount() - 1));
    if (std::string_view fields = entry; take_prefix(fields, kGapPrefix)) {
      ASSIGN_OR_RETURN(LedgerGap gap, parse_gap(tree.size, fields));
      RETURN_IF_ERROR(visit_gap(gap));
      tree = std::move(gap.tree);
      continue;
    }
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

#include "node/client/remote/remote_ledger.h"

#include "net/messages/ledger.h"

namespace vnetfs::node {

Task<Result<SignedCheckpoint>> RemoteLedger::checkpoint() {
  const net::SignLedgerRequest request;
  CO_ASSIGN_OR_RETURN(net::SignLedgerResponse response, co_await session_.ask<net::SignLedger>(request, timeout_));
  behind_ = std::move(response.behind);
  co_return SignedCheckpoint::parse(response.checkpoint);
}

Task<Result<MerkleTree>> RemoteLedger::read(std::uint64_t first, std::uint64_t end, VisitEntry visit) {
  MerkleTree tree;
  for (net::ReadLedgerRequest range{first, end}; range.first < end; range.first = tree.size) {
    CO_ASSIGN_OR_RETURN(net::ReadLedgerResponse page, co_await session_.ask<net::ReadLedger>(range, timeout_));
    const LedgerGap gap{range.first, MerkleTree{range.first + page.lost, page.peaks}};
    if (gap.tree.size > gap.first && gap.tree.consistent()) {
      CO_RETURN_IF_ERROR(visit_gap(gap));
      tree = gap.tree;
      continue;
    }
    if (range.first == first) tree = MerkleTree{first, std::move(page.peaks)};
    if (!tree.consistent() || page.entries.empty() || page.entries.size() > end - range.first)
      co_return Error(Code::damaged, "the node has returned other entries than were requested");
    for (const std::string& entry : page.entries) {
      CO_RETURN_IF_ERROR(visit(entry, tree));
      tree.append(leaf_hash(entry));
    }
  }
  co_return tree;
}

}  // namespace vnetfs::node

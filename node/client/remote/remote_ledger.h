// Reads the ledger of the cluster, or that of the tenant to which the access key belongs.
#pragma once

#include "node/client/remote/session.h"
#include "node/model/ledger/ledger_export.h"

namespace vnetfs::node {

class RemoteLedger {
 public:
  RemoteLedger(Session& session, Duration timeout) : session_(session), timeout_(timeout) {}

  Task<Result<SignedCheckpoint>> checkpoint();
  // Why the last checkpoint may lack events that were committed before it. Usually empty.
  const std::string& behind() const { return behind_; }

  // Visits the entries in [first, end), and returns the tree that ends with them. Without entries it is empty.
  Task<Result<MerkleTree>> read(std::uint64_t first, std::uint64_t end, VisitEntry visit);
  // Gets what read() finds to be lost. If it accepts a gap that reaches beyond `end`, the tree does, too.
  VisitGap visit_gap = refuse_gap;

 private:
  Session& session_;
  const Duration timeout_;
  std::string behind_;
};

}  // namespace vnetfs::node

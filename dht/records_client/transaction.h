// A batch that spans several partitions, executed with two-phase commit.
//
// The partitions are prepared one after the other, in order of their numbers; each checks its conditions and adds its
// intents in a single command. A waiting transaction therefore holds intents only in partitions before the one it waits
// for, which excludes deadlocks. The first partition is the transaction's home: it holds the record that decides the
// transaction. See docs/design/transactions.md.
#pragma once

#include <vector>

#include "dht/records_client/operations.h"
#include "dht/records_client/split_batch.h"

namespace vnetfs::dht {

class Transaction {
 public:
  // `parts`: at least two, sorted. `writes`: number of writes in the whole batch.
  Transaction(Operations& operations, std::vector<BatchPart> parts, std::size_t writes)
      : operations_(operations), parts_(std::move(parts)), writes_(writes) {}

  // Errors mean that nothing was changed, except `outcome_unknown`.
  Task<Result<Commit>> run(Instant deadline);

 private:
  // One attempt under one transaction id. Nothing if it was aborted without effect.
  Task<Result<std::optional<Commit>>> attempt(Instant deadline);
  // The outcome is `done` or `condition_failed`, or else the attempt must be aborted.
  Task<Result<Outcome>> prepare(std::size_t part, Instant deadline);
  // Returns whether the transaction is committed.
  Task<Result<bool>> decide(Instant deadline);
  // In the background if the limit of tasks allows it.
  Task<void> clean_up(bool commit, std::size_t prepared);

  Operations& operations_;
  std::vector<BatchPart> parts_;
  const std::size_t writes_;
  TransactionId id_;
  Operations::Ticket home_;  // held until the decision, so that the pending transaction is not acknowledged
};

}  // namespace vnetfs::dht

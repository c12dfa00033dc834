// The records of transactions whose home is this partition. A transaction is decided by a single write to its record.
#pragma once

#include <map>
#include <vector>

#include "dht/partition/command.h"

namespace vnetfs::dht {

// A transaction without a record is aborted. Part of the replicated state.
class TransactionRecords {
 public:
  struct Record {
    TransactionState state = TransactionState::pending;
    std::vector<PartitionNumber> participants;  // partitions that may still hold intents
    VORTEX_FIELDS(state, participants)
  };

  void begin(OperationId operation, std::vector<PartitionNumber> participants);
  // Returns the resulting state: an earlier decision stands, and a missing record stays absent.
  TransactionState decide(OperationId operation, bool commit);
  const Record* find(OperationId operation) const;
  // All other partitions are resolved.
  void finish(OperationId operation);
  // The client no longer waits for the session's operations below this number. Aborts pending transactions and removes
  // records that are no longer needed; a committed transaction keeps its record until it is finished. Returns the
  // transactions that were aborted.
  std::vector<OperationId> release(std::uint64_t session, std::uint64_t below);

  const std::map<OperationId, Record>& all() const { return records_; }
  std::size_t size() const { return records_.size(); }
  void encode(Encoder& out) const;
  bool decode(Decoder& in);

 private:
  std::map<OperationId, Record> records_;
};

}  // namespace vnetfs::dht

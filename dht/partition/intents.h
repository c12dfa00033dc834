// The transactions that are prepared in this partition, with the writes they intend and the keys they lock.
#pragma once

#include <map>
#include <vector>

#include "dht/partition/command.h"

namespace vnetfs::dht {

// A key that a transaction will write is locked against all conditions and writes. A key that it only has a condition
// on, or a range that it requires to be empty, is locked against writes. Part of the replicated state.
class Intents {
 public:
  struct Prepared {
    Version version = 0;  // of all its writes: the log index of the preparation
    Batch batch;
    VORTEX_FIELDS(version, batch)
  };

  // Transactions other than `own` whose locks conflict with the batch; at most kBlockersMax, without duplicates.
  std::vector<TransactionId> blocking(const Batch& batch, const TransactionId& own) const;
  void add(const TransactionId& transaction, Prepared prepared);
  bool holds(const TransactionId& transaction) const { return prepared_.contains(transaction); }
  // Removes and returns the transaction's intents, if it has any.
  std::optional<Prepared> take(const TransactionId& transaction);

  // The transactions that will write this key, or a key in [from, end).
  std::optional<TransactionId> writer(const Key& key) const;
  void writers(const Id& partition_key, const ByteVector& from, const ByteVector& end,
               std::vector<TransactionId>& into) const;

  const std::map<TransactionId, Prepared>& prepared() const { return prepared_; }
  bool empty() const { return prepared_.empty(); }
  std::size_t size() const { return prepared_.size(); }
  std::size_t footprint() const { return footprint_; }

 private:
  struct Lock {
    std::optional<TransactionId> writer;
    std::vector<TransactionId> readers;
  };
  struct RangeLock {
    ByteVector from, end;
    TransactionId transaction;
  };
  void blocking_condition(const Condition& condition, const TransactionId& own, std::vector<TransactionId>& into) const;
  void blocking_write(const Key& key, const TransactionId& own, std::vector<TransactionId>& into) const;
  void unlock(const Key& key, const TransactionId& transaction);

  std::map<TransactionId, Prepared> prepared_;
  // Derived from prepared_.
  std::map<Key, Lock> locks_;
  std::multimap<Id, RangeLock> ranges_;
  std::size_t footprint_ = 0;
};

}  // namespace vnetfs::dht

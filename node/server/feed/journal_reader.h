// Reads the journals of all partitions as one sequence.
#pragma once

#include <deque>

#include "base/env.h"
#include "dht/partition/journal.h"
#include "node/model/schema/journal_record.h"

namespace vnetfs::node {

using JournalPositions = std::vector<dht::JournalPosition>;  // by partition

Error cursor_expired();
Task<Status> read_journal_end(dht::Records& records, Id bin, dht::JournalPosition& end, Duration timeout);

// The records of a partition keep their order, and partitions are merged by the clocks of the nodes.
class JournalReader {
 public:
  // The references must outlive it.
  JournalReader(Env& env, dht::Records& records, const std::vector<Id>& bins, Duration timeout)
      : env_(env), records_(records), bins_(bins), timeout_(timeout) {}

  // This and next() fail with `expired` if a record between the positions is gone, and with
  // `precondition_failed` if a journal has never reached its position in `from`.
  Task<Status> open(JournalPositions from, JournalPositions to);
  bool more() const { return !sources_.empty(); }
  // Requires more().
  Task<Result<JournalRecord>> next();
  // Behind what next() has returned.
  const JournalPositions& positions() const { return positions_; }

 private:
  struct Fetched {
    JournalRecord record;
    dht::JournalPosition after;
  };
  struct Source {
    std::size_t partition = 0;
    dht::JournalPosition end;
    std::uint32_t page_bytes = 0;
    std::deque<Fetched> fetched;  // never empty between calls
  };
  Task<Status> fetch(Source& source);
  // The error for a position at which no record begins.
  Task<Status> explain_missing(const Source& source);

  Env& env_;
  dht::Records& records_;
  const std::vector<Id>& bins_;
  const Duration timeout_;
  JournalPositions positions_;
  std::vector<Source> sources_;  // that have not reached their ends
};

}  // namespace vnetfs::node

// The limits of all quotas: their records, and this node's copy of them.
#pragma once

#include <map>
#include <optional>

#include "base/env.h"
#include "base/task_group.h"
#include "node/model/ledger/ledger_event.h"
#include "node/model/schema/quota.h"

namespace vnetfs::node {

class QuotaTable {
 public:
  // A node that has missed the announcement of a change reads it after this time.
  static constexpr Duration kReadEvery = seconds(4);

  QuotaTable(Env& env, dht::Records& records) : env_(env), records_(records), group_(env.loop()) {}
  Task<void> stop() { return group_.stop(); }

  // Reads the table unless that was done before, and keeps the copy current from then on, as far as possible.
  Task<Status> open(Duration timeout);
  // Afterwards, the copy contains all changes that were complete before.
  Task<Status> refresh(Duration timeout);
  bool may_have_quotas() const { return !polling_ || !limits_.empty(); }
  const std::map<Id, TreeUsage>& limits() const { return limits_; }

  struct Changed {
    bool existed = false;
    TreeUsage limit;
  };
  // Changes the limits that are given. A quota without limits is removed.
  Task<Result<Changed>> change(Id directory, std::optional<std::uint64_t> bytes, std::optional<std::uint64_t> files,
                               std::optional<LedgerEvent> event, Duration timeout);

 private:
  Task<void> poll();
  // Removes the next quota if its directory was removed.
  Task<Status> sweep();

  Env& env_;
  dht::Records& records_;
  std::map<Id, TreeUsage> limits_;  // by directory
  dht::Version version_ = 0;        // of the record that is written with every change
  std::uint64_t reads_begun_ = 0, reads_applied_ = 0;
  bool polling_ = false;
  Id swept_;
  TaskGroup group_;
};

}  // namespace vnetfs::node

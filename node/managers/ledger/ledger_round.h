// Moves pending events to the ledgers. Each is appended exactly once, even if rounds run on several nodes at once or
// are interrupted: a batch requires the version of the head that was read before the outboxes, and names what it took.
#pragma once

#include <deque>
#include <map>

#include "node/managers/ledger/ledger_records.h"
#include "node/model/ledger/ledger_event.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

class LedgerRound {
 public:
  LedgerRound(Env& env, dht::Records& records) : env_(env), records_(records) {}

  // Takes a page from each outbox, and leaves those in the list that have more. An outbox that cannot be read is
  // reported, but does not hold up the others. Creates the ledger of the cluster if there is none. Call it once.
  Task<Status> run(std::vector<Id>& outboxes);
  std::uint64_t appended() const { return appended_; }

 private:
  struct Pending {
    std::uint64_t order = 0;
    dht::Key key;
    std::string tenant;
    bool creates_tenant = false;
    std::vector<std::string> entries;
    EventReason reason = EventReason::administration;
  };
  // What one batch appends.
  struct Portion {
    std::vector<std::string> entries;  // for the cluster
    std::map<std::string, std::vector<Pending>> of_tenants;
    std::map<Id, AppendedEvents> taken;  // by outbox
    std::string new_tenant;
  };

  Task<Status> collect(Id outbox, dht::ScanLimits limits, std::vector<Id>& unfinished);
  Task<Status> tolerate(Task<Status> step);
  Portion next_portion();
  Task<Status> append(Portion portion);
  Task<Status> erase(Id outbox, AppendedEvents events);

  Env& env_;
  dht::Records& records_;
  StoredRecord<LedgerHead> head_;  // of the cluster
  std::deque<Pending> pending_;
  Status tolerated_;
  std::uint64_t appended_ = 0;
};

}  // namespace vnetfs::node

// An event is written by the batch of its change, to an outbox in the same partition, and waits there until it is
// appended to the ledger (docs/design/ledger.md). An outbox is a partition key: a bin, or one beside records of the
// whole cluster.
#pragma once

#include <vector>

#include "base/env.h"
#include "node/model/ledger/ledger_event.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

struct PendingEvents {
  static constexpr std::uint8_t kFormat = 1;
  std::string tenant;
  std::string prefix;  // is left out of each path that is not empty, so that many events with long paths fit a batch
  std::vector<LedgerEvent> events;
  EventReason reason = EventReason::administration;

  std::vector<std::string> entries() const;
  VORTEX_FIELDS(tenant, prefix, events, kExtensions, reason)
};

// What the event adds to the footprint of its tenant.
std::uint64_t ledger_footprint(const LedgerEvent& event);
// Appends the writes of the events to the batch, and sets their time.
void add_events(Env& env, dht::Batch& batch, const Id& outbox, std::vector<LedgerEvent> events);
// The text that replaces the path of a directory that was removed, or is too deep.
inline std::string unknown_path(const Id& directory) { return "(directory " + directory.short_hex() + ")"; }
// Returns an outbox that is in the same partition as this key, and in none of its ranges.
Id outbox_beside(Id partition_key);
// The partition key of the heads of all ledgers.
Id ledger_home();

// Makes all changes of files look for `audit=on` from now on. Can be repeated.
Task<Status> announce_auditing(Env& env, dht::Records& records, std::vector<Id> bins, Duration timeout);

// For one administrative act on records of the whole cluster: each batch that is committed through it has the event.
class RecordedAct final : public dht::Records {
 public:
  RecordedAct(Env& env, dht::Records& records, LedgerEvent event)
      : env_(env), records_(records), event_(std::move(event)) {}

  Task<Result<std::optional<dht::Record>>> get(dht::Key key, Duration timeout) override {
    return records_.get(std::move(key), timeout);
  }
  Task<Result<dht::Page>> scan(Id partition_key, ByteVector from, ByteVector end, dht::ScanLimits limits,
                               Duration timeout) override {
    return records_.scan(partition_key, std::move(from), std::move(end), limits, timeout);
  }
  Task<Result<dht::Commit>> commit(dht::Batch batch, Duration timeout) override;

 private:
  Env& env_;
  dht::Records& records_;
  const LedgerEvent event_;
};

}  // namespace vnetfs::node

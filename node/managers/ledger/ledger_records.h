// The records of the ledgers: one of the cluster with all events, and one of each tenant (docs/formats/ledger.md).
#pragma once

#include "base/env.h"
#include "net/messages/ledger.h"
#include "node/model/ledger/merkle_tree.h"
#include "node/model/ledger/outbox.h"
#include "node/model/schema/batch_plan.h"

namespace vnetfs::node {

struct LedgerHead {
  static constexpr std::uint8_t kFormat = 1;
  Id id;
  std::string private_key;  // PEM
  MerkleTree tree;
  bool takes_precautions = false;  // of a tenant: it has an entry with EventReason::audit

  static dht::Key key(const std::string& tenant);
  static LedgerHead create(Random& random);
  // Adds the writes of these entries to the plan, but not that of the head.
  void append(const std::vector<std::string>& entries, BatchPlan& plan);
  bool consistent() const { return tree.consistent(); }
  VORTEX_FIELDS(id, private_key, tree, kExtensions, takes_precautions)
};

// Consecutive entries. It never changes.
struct LedgerSegment {
  static constexpr std::uint8_t kFormat = 1;
  MerkleTree before;
  std::vector<std::string> entries;
  bool consistent() const { return before.consistent(); }
  VORTEX_FIELDS(before, entries, kExtensions)
};

// The records that were last appended from an outbox. They may not have been erased there yet.
struct AppendedEvents {
  static constexpr std::uint8_t kFormat = 1;
  std::vector<ByteVector> names;
  static dht::Key key(const Id& outbox);
  VORTEX_FIELDS(names, kExtensions)
};

Task<Result<net::ReadLedgerResponse>> read_entries(dht::Records& records, LedgerHead head, net::ReadLedgerRequest range,
                                                   Duration timeout);

}  // namespace vnetfs::node

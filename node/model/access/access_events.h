// The events of the ledger that name an access key, as their author or their subject.
#pragma once

#include "node/model/access/access_records.h"
#include "node/model/ledger/ledger_event.h"

namespace vnetfs::node {

// `author` is null for a member. The event concerns the tenant in whose tree the path is.
LedgerEvent event_by(const net::AccessRights* author, std::string action, std::string path = std::string());

// One event for each key and account that differs. They contain no secrets.
std::vector<LedgerEvent> access_events(const Rights& author, const AccessRecords& before, const AccessRecords& after);

}  // namespace vnetfs::node

// Serves the ledger to the administrators of the cluster and of tenants.
#pragma once

#include "dht/cluster/decision_store.h"
#include "node/managers/ledger/ledger_keeper.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

// The arguments must outlive the use of the dispatcher.
void serve_ledger(net::Dispatcher& dispatcher, FileService& files, LedgerKeeper& keeper);

dht::DecisionStore::OnAdmission recording_joins(Env& env);

}  // namespace vnetfs::node

// What the commands for the ledger share.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "node/client/remote/remote_ledger.h"
#include "node/model/ledger/ledger_event.h"
#include "tools/cli/output.h"

namespace vnetfs {

struct ShownEntry {
  std::uint64_t index = 0;
  node::LedgerEvent event;
};
nlohmann::json ledger_entry_json(const ShownEntry& entry);
std::string ledger_table(const std::vector<ShownEntry>& entries);

// Warns if events may be missing.
Task<Result<node::SignedCheckpoint>> fresh_checkpoint(node::RemoteLedger& ledger, cli::Output& out);
Result<node::SignedCheckpoint> read_checkpoint_file(const std::string& path);
// The error for a ledger that does not continue the checkpoint in this file.
Error history_rewritten(const std::string& path);

}  // namespace vnetfs

#include "tests/scenarios/features_ledger.h"

#include "node/client/remote/remote_ledger.h"
#include "node/model/ledger/ledger_event.h"

namespace vnetfs::sim::features {

namespace {
bool is_audited_seed(const Run& run) { return run.seed() % 3 != 0; }
}  // namespace

Task<Status> start_auditing(Run& run, LibraryActor& admin) {
  const node::DirectorySettings policy{.audit = true};
  if (is_audited_seed(run))
    CO_RETURN_IF_ERROR(
        co_await admin.client().names.change_settings("/", node::SettingsChange::of(policy), kActorTimeout));
  co_return Status();
}

Task<Status> check_ledger(Run& run, LibraryActor& admin, const Model& model) {
  node::RemoteLedger ledger(admin.client().session, kActorTimeout);
  Result<node::SignedCheckpoint> checkpoint = co_await ledger.checkpoint();
  while (!checkpoint.ok() || !ledger.behind().empty()) {
    CO_RETURN_IF_ERROR(co_await sleep_for(admin.client().env, seconds(1)));
    checkpoint = co_await ledger.checkpoint();
  }
  std::set<std::string> created;
  std::map<std::string, std::string> written;  // all that is said about the contents, by inode
  const node::VisitEntry visit = [&](const std::string& entry, const node::MerkleTree&) -> Status {
    ASSIGN_OR_RETURN(const node::LedgerEvent event, node::LedgerEvent::parse(entry));
    const std::string inode = event.detail.substr(0, event.detail.find(' '));
    if (event.action == "create" || event.action.starts_with("write")) written[inode] += entry;
    // A version that has become current again can return to its place.
    if (event.action == "rename") created.erase(inode + event.from);
    const bool twice = event.action == "create" && !created.insert(inode + event.path).second;
    return twice ? violation("the ledger has this twice: " + entry) : Status();
  };
  CO_ASSIGN_OR_RETURN(const node::MerkleTree tree, co_await ledger.read(0, checkpoint->size, visit));
  run.measure("entries of the ledger", tree.size);
  if (tree.root() != checkpoint->root) co_return violation("the ledger does not match its checkpoint");
  if (!is_audited_seed(run)) co_return written.empty() ? Status() : violation("changes are audited without a policy");
  for (const auto& name : model.names) {
    if (is_in_snapshot(name.first)) continue;
    CO_ASSIGN_OR_RETURN(const node::Inode file, co_await admin.client().names.stat(name.first, false, kActorTimeout));
    const std::string content = file.type == node::FileType::symlink ? file.target : to_hex(file.etag);
    if (!written["inode=" + file.id.short_hex()].contains(content))
      co_return violation("the ledger lacks the last change of " + name.first);
  }
  co_return Status();
}

}  // namespace vnetfs::sim::features

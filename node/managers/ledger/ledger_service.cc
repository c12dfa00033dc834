#include "node/managers/ledger/ledger_service.h"

#include "net/typed_handlers.h"
#include "node/managers/ledger/ledger_records.h"
#include "node/model/access/access_events.h"
#include "node/model/access/tenant_names.h"
#include "node/model/ledger/content_digest.h"
#include "node/model/ledger/outbox.h"
#include "node/model/ledger/signed_checkpoint.h"
#include "node/server/references/stored_record.h"
#include "node/server/service/handlers.h"

namespace vnetfs::node {

namespace {

Status check_ledger_rights(const Caller& caller) {
  if (caller.rights->allow(Permission::admin, tenant_root(caller.rights->identity().tenant))) return Status();
  return Error(Code::permission_denied, "permission denied: the ledger requires an administration key");
}

Task<Result<LedgerHead>> head_for(Tree& tree, const Caller& caller, Duration timeout) {
  const dht::Key key = LedgerHead::key(caller.rights->identity().tenant);
  CO_ASSIGN_OR_RETURN(auto head, co_await read_stored<LedgerHead>(tree.records(), key, timeout));
  if (!head.exists()) co_return Error(Code::busy, "the ledger has no entries yet");
  co_return std::move(head.value);
}

Task<Result<net::SignLedgerResponse>> sign_ledger(Tree* tree, LedgerKeeper* keeper, Caller caller,
                                                  net::SignLedgerRequest, Duration timeout) {
  CO_RETURN_IF_ERROR(check_ledger_rights(caller));
  const Status extended = co_await keeper->extend(true, timeout / 2);
  if (extended.is(Code::cancelled)) co_return Code::cancelled;
  CO_ASSIGN_OR_RETURN(const LedgerHead head, co_await head_for(*tree, caller, timeout / 2));
  CO_ASSIGN_OR_RETURN(const net::Identity signer, net::Identity::from_pem(head.private_key));
  net::SignLedgerResponse response{SignedCheckpoint::sign(signer, head.tree).text};
  if (!extended.ok()) response.behind = extended.error().message();
  co_return response;
}

Task<Result<net::ReadLedgerResponse>> read_ledger(Tree* tree, Caller caller, net::ReadLedgerRequest request,
                                                  Duration timeout) {
  CO_RETURN_IF_ERROR(check_ledger_rights(caller));
  CO_ASSIGN_OR_RETURN(LedgerHead head, co_await head_for(*tree, caller, timeout));
  co_return co_await read_entries(tree->records(), std::move(head), request, timeout);
}

Task<Status> attest_file(Namespace* names, Caller caller, net::AttestFileRequest request, Duration timeout) {
  CO_RETURN_IF_ERROR(check_ledger_rights(caller));
  // The path in a handle may be outdated.
  CO_RETURN_IF_ERROR(Path::parse(request.path));
  CO_ASSIGN_OR_RETURN(const Resolved at,
                      co_await names->resolve(caller, request.path, Permission::read, FollowSymlinks::yes, timeout));
  Tree& tree = names->tree();
  if (tree.partition_keys().bins().empty()) co_return Error(Code::busy, "the node is starting");
  CO_ASSIGN_OR_RETURN(const Inode file, co_await names->stat(caller, at.path.to_string(), FollowSymlinks::no, timeout));
  if (file.type != FileType::regular || file.etag != request.etag)
    co_return Error(Code::precondition_failed, "the file was changed while it was read");
  LedgerEvent event = event_by(caller.rights.get(), "attest", at.path.to_string());
  event.with("inode", file.id.short_hex()).with("size", file.size).with("etag", to_hex(file.etag));
  event.content = content_digest(file.size, request.sha256.bytes);
  CO_ASSIGN_OR_RETURN(const auto space, co_await tree.tenant_space->reserve(caller.tenant(), ledger_footprint(event)));
  dht::Batch batch{.adds_data = true};
  add_events(tree.env(), batch, tree.partition_keys().bin_near(at.directory.id), {std::move(event)});
  CO_RETURN_IF_ERROR(co_await tree.records().commit(std::move(batch), timeout));
  co_return Status();
}

}  // namespace

dht::DecisionStore::OnAdmission recording_joins(Env& env) {
  return [&env](dht::Batch& batch, const NodeId& id, const net::NodeLocation& location) {
    LedgerEvent event{.action = "join"};
    event.with("node", net::node_name(id, location)).with("id", id.hex());
    add_events(env, batch, outbox_beside(dht::DecisionStore::partition_key()), {std::move(event)});
  };
}

void serve_ledger(net::Dispatcher& dispatcher, FileService& files, LedgerKeeper& keeper) {
  keeper.serve(dispatcher);
  serve_callers<net::SignLedger>(dispatcher, files, std::bind_front(sign_ledger, &files.names().tree(), &keeper));
  serve_callers<net::ReadLedger>(dispatcher, files, std::bind_front(read_ledger, &files.names().tree()));
  serve_callers<net::AttestFile>(dispatcher, files, std::bind_front(attest_file, &files.names()));
}

}  // namespace vnetfs::node

#include "node/server/namespace/lease_guard.h"

#include "node/model/schema/batch_plan.h"
#include "node/model/schema/last_batch.h"
#include "node/model/schema/record_codec.h"
#include "node/model/schema/session.h"
#include "node/server/namespace/entry_location.h"

namespace vnetfs::node {

LeaseReader LeaseReader::for_listing(Instant now, Duration timeout) {
  constexpr Duration kListingWaits = seconds(1);
  LeaseReader reader;
  reader.gives_up = now + std::min(kListingWaits, timeout / 2);
  return reader;
}

Error file_is_leased() { return Error(Code::busy, "another client has not stored its changes of the file yet"); }

Task<Result<LoadedInode>> load_own_inode(dht::Records& records, Id file, Duration timeout) {
  LoadedInode loaded{.key = key_of(file, RecordKind::header)};
  CO_ASSIGN_OR_RETURN(dht::Page page, co_await records.scan(file, begin_of(RecordKind::write_lease),
                                                            end_of(RecordKind::header), dht::ScanLimits(), timeout));
  if (page.records.empty() || page.records.back().key != loaded.key)
    co_return Error(Code::stale, "the file was removed meanwhile");
  loaded.version = page.records.back().version;
  CO_ASSIGN_OR_RETURN(loaded.inode, decode_record<Inode>(page.records.back().value));
  if (page.records.size() > 1) {
    CO_ASSIGN_OR_RETURN(loaded.lease, decode_record<WriteLease>(page.records.front().value));
  }
  co_return loaded;
}

Status check_lease(LeaseGuard* guard, const LoadedInode& loaded, const Precondition& only_if) {
  if (guard == nullptr || !loaded.lease || loaded.lease->hold == only_if.lock_hold) return Status();
  guard->recall(loaded.inode.id, *loaded.lease);
  return file_is_leased();
}

namespace {

// Commits the plan together with the end of the lease. Returns false if there is no such lease.
Task<Result<bool>> erase_lease(dht::Records& records, BatchPlan plan, Id file, Id session, std::optional<Id> hold,
                               Duration timeout) {
  const dht::Key key = key_of(file, RecordKind::write_lease);
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records.get(key, timeout));
  if (!record) co_return false;
  CO_ASSIGN_OR_RETURN(const WriteLease lease, decode_record<WriteLease>(record->value));
  if (lease.session != session || lease.hold != hold.value_or(lease.hold)) co_return false;
  plan.require_version(key, record->version);
  plan.erase(key);
  plan.erase(lock_hold_key(file, lease.hold));
  // The record never changes: if the condition fails, the lease has ended already.
  CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await records.commit(plan.take(), timeout));
  co_return commit.done;
}

BatchPlan erasure_of(const dht::Key& key) {
  BatchPlan plan;
  plan.erase(key);
  return plan;
}

}  // namespace

Task<Status> end_write_lease(dht::Records& records, Id file, Id session, std::optional<Id> hold, Duration timeout) {
  CO_RETURN_IF_ERROR(co_await erase_lease(records, BatchPlan(), file, session, hold, timeout));
  co_return Status();
}

Task<Status> return_write_lease(dht::Records& records, Id file, Id session, Id hold, Duration timeout) {
  const dht::Key last_batch = last_batch_key(file, hold);
  CO_ASSIGN_OR_RETURN(const bool held,
                      co_await erase_lease(records, erasure_of(last_batch), file, session, hold, timeout));
  if (held) co_return Status();
  CO_ASSIGN_OR_RETURN(const std::optional<dht::Record> left, co_await records.get(last_batch, timeout));
  if (left) CO_RETURN_IF_ERROR(co_await records.commit(erasure_of(last_batch).take(), timeout));
  co_return Status();
}

}  // namespace vnetfs::node

#include "node/server/sessions/session_service.h"

#include <algorithm>

#include "dht/records_client/epoch_coordinator.h"
#include "node/model/ledger/outbox.h"
#include "node/model/protocol/lock_rules.h"
#include "node/model/schema/attempt.h"
#include "node/model/schema/batch_plan.h"
#include "node/model/schema/footprint.h"
#include "node/model/schema/snapshot.h"
#include "node/server/namespace/lease_guard.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {
constexpr Duration kCleanUpTimeout = seconds(20);

// The partitions notice by themselves that the epoch is not needed any more.
Task<Status> delete_temporary_snapshot(Env& env, dht::Records& records, dht::Key key) {
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records.get(key, kCleanUpTimeout));
  if (!record) co_return Status();
  CO_ASSIGN_OR_RETURN(SnapshotRecord snapshot, decode_record<SnapshotRecord>(record->value));
  BatchPlan plan;
  plan.require_version(key, record->version);
  plan.erase(key);
  dht::Batch batch = plan.take();
  dht::EpochCoordinator::release(batch, snapshot.epoch, key);
  LedgerEvent event{.action = "snapshot delete", .path = unknown_path(key.partition_key)};
  event.with("name", as_text(ByteView(key.name).subspan(1)));
  add_events(env, batch, outbox_beside(key.partition_key), {std::move(event)});
  CO_RETURN_IF_ERROR(co_await records.commit(std::move(batch), kCleanUpTimeout));
  co_return Status();
}

Task<Result<std::size_t>> times_open(dht::Records& records, Id file, Id session, Duration timeout) {
  CO_ASSIGN_OR_RETURN(auto open,
                      co_await read_stored<OpenFileRecord>(records, key_of(file, RecordKind::open_file), timeout));
  co_return std::size_t(std::ranges::count(open.value.sessions, session));
}

Task<Result<std::size_t>> times_cancelled(dht::Records& records, Id file, Id attempt, Duration timeout) {
  CO_ASSIGN_OR_RETURN(auto record, co_await records.get(cancelled_attempt_key(file, attempt), timeout));
  co_return std::size_t(record.has_value());
}

}  // namespace

SessionService::SessionService(FileService& files, dht::Records& records, std::size_t of_key_max)
    : files_(files),
      records_(records),
      registry_(files.env(), records),
      locks_(files.names().tree(), records, registry_, of_key_max),
      open_files_("open files", of_key_max, std::bind_front(times_open, std::ref(records))),
      cancelled_("cancelled requests", of_key_max, std::bind_front(times_cancelled, std::ref(records))) {}

Task<Result<TenantSpace::Reservation>> SessionService::reserve(TenantTag tenant, std::uint64_t bytes) {
  return files_.names().tree().tenant_space->reserve(tenant, bytes, SpaceUse::session);
}

Task<Status> SessionService::renew(Id session, SessionRecord record, Duration timeout) {
  const std::uint64_t growth = record.renewals == 0 ? kSessionFootprint : 0;
  CO_ASSIGN_OR_RETURN(const auto space, co_await reserve(record.tenant, growth));
  co_return co_await registry_.renew(session, std::move(record), timeout);
}

Task<Result<std::string>> SessionService::pin_open(Caller caller, Id session, std::string path, Id file,
                                                   Duration timeout, std::optional<Id> attempt) {
  // The inode may get a record of its own, beside its name.
  CO_ASSIGN_OR_RETURN(const auto space, co_await reserve(caller.tenant(), kNameFootprint + kRecordFootprint));
  CO_RETURN_IF_ERROR(co_await open_files_.raise(file, session, 1, timeout));
  auto handle = co_await files_.names().pin_open(std::move(caller), std::move(path), session, timeout, attempt, file);
  if (handle.ok()) open_files_.set(file, session, 1);
  co_return handle;
}

Task<Status> SessionService::release_open(Id file, Id session, Duration timeout, std::optional<Id> attempt) {
  std::vector<Id> sessions(1, session);
  CO_RETURN_IF_ERROR(co_await files_.names().tree().release_open(file, std::move(sessions), timeout, attempt));
  open_files_.set(file, session, 0);
  co_return Status();
}

Task<Result<LockAnswer>> SessionService::lock(Caller caller, LockRequest request, Duration timeout) {
  AdvisoryLock& wanted = request.lock;
  wanted.session = request.session;
  wanted.lease.reset();
  CO_RETURN_IF_ERROR(complete(wanted));
  const Permission right = wanted.exclusive ? Permission::write : Permission::read;
  CO_ASSIGN_OR_RETURN(Id file, co_await files_.names().file_id(caller, request.handle, right, timeout));
  LockAnswer answer;
  if (request.test || request.ticket == 0) {
    CO_ASSIGN_OR_RETURN(answer, co_await locks_.try_lock(file, wanted, request.test, request.wait, timeout,
                                                         request.attempt, caller.tenant()));
  } else {
    CO_ASSIGN_OR_RETURN(answer, co_await locks_.lock(file, wanted, request.ticket, request.wait, timeout,
                                                     request.attempt, caller.tenant()));
  }
  if (answer.granted() && !request.test)
    answer.handle = files_.names().handle_under_lock(caller, request.handle, answer.hold);
  co_return answer;
}

Task<Status> SessionService::cancel_attempt(Id file, Id attempt, Duration timeout, TenantTag tenant) {
  const auto space = co_await reserve(tenant, kRecordFootprint);
  if (space.is(Code::too_large))
    co_return Error(Code::busy, Reason::tenant_overuse, "the space of the tenant is used up");
  if (!space.ok()) co_return space.error();
  const Status counted = co_await cancelled_.raise(file, attempt, 1, timeout);
  // The client has to repeat it: without this, it cannot release its locks.
  if (counted.is(Code::too_large))
    co_return Error(Code::busy, "too many requests of this access key were lost recently; try again");
  if (!counted.ok()) co_return counted;
  BatchPlan plan;
  plan.write(cancelled_attempt_key(file, attempt), encode_record(CancelledAttempt{tenant}));
  CO_RETURN_IF_ERROR(co_await records_.commit(plan.take(), timeout));
  cancelled_.set(file, attempt, 1);
  co_return Status();
}

Task<Status> SessionService::clean_up(SessionProperty property) {
  const Id file = property.key.partition_key;
  if (property.sessions.empty()) {
    // The record is large, so the scan has not read it.
    CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(property.key, kCleanUpTimeout));
    if (!record) co_return Status();
    CO_ASSIGN_OR_RETURN(property.sessions, sessions_named(property.key.name, record->value));
  }
  CO_ASSIGN_OR_RETURN(std::vector<Id> ended, co_await registry_.ended(std::move(property.sessions), kCleanUpTimeout));
  if (ended.empty()) co_return Status();
  if (name_in(property.key, RecordKind::snapshot))
    co_return co_await delete_temporary_snapshot(files_.env(), records_, std::move(property.key));
  if (name_in(property.key, RecordKind::write_lease))
    co_return co_await update_lease(records_, property.key, ended.front(), std::nullopt, LeaseUpdate::end,
                                    kCleanUpTimeout);
  if (name_in(property.key, RecordKind::locks))
    co_return co_await locks_.release_sessions(file, std::move(ended), kCleanUpTimeout);
  co_return co_await files_.names().tree().release_open(file, std::move(ended), kCleanUpTimeout);
}

}  // namespace vnetfs::node

#include "node/server/namespace/lease_guard.h"

#include "node/model/schema/last_batch.h"
#include "node/model/schema/record_codec.h"
#include "node/model/schema/session.h"
#include "node/server/namespace/entry_location.h"

namespace vnetfs::node {

namespace {

constexpr unsigned kLeaseUpdatesMax = 16;

// A record of one of the three kinds that can contain a lease.
class LeasedRecord {
 public:
  // Records that cannot be decoded are reported by the requests that need their other contents.
  explicit LeasedRecord(const dht::Record& record) : key_(record.key) {
    inode_.id = key_.partition_key;
    if (name_in(key_, RecordKind::entry)) {
      if (auto entry = decode_entry(record.value); entry.ok() && entry->inode) inode_ = std::move(*entry->inode);
    } else if (name_in(key_, RecordKind::header)) {
      if (auto inode = decode_record<Inode>(record.value); inode.ok()) inode_ = std::move(*inode);
    } else if (of_directory()) {
      if (auto lease = decode_record<WriteLease>(record.value); lease.ok()) inode_.lease = *lease;
    }
  }

  std::optional<FoundLease> found() const {
    if (!inode_.lease) return std::nullopt;
    return FoundLease{key_, inode_.id, *inode_.lease};
  }

  void update(BatchPlan& plan, LeaseUpdate update) {
    if (update == LeaseUpdate::end && of_directory()) return erase_directory_lease(plan, inode_.id, *inode_.lease);
    inode_.lease->recalled = true;
    if (update == LeaseUpdate::end) inode_.lease.reset();
    if (of_directory()) {
      plan.write(key_, encode_record(*inode_.lease));
    } else {
      plan.write(key_, name_in(key_, RecordKind::entry) ? encode_record(entry_with(inode_)) : encode_record(inode_));
    }
  }

 private:
  bool of_directory() const { return name_in(key_, RecordKind::write_lease).has_value(); }

  const dht::Key key_;
  Inode inode_;  // of a directory: only id and lease
};

// Commits `also` together with the update. Returns false if there is no such lease.
Task<Result<bool>> update_with(dht::Records& records, BatchPlan also, dht::Key key, Id session, std::optional<Id> hold,
                               LeaseUpdate update, Duration timeout) {
  for (unsigned tries = 0; tries < kLeaseUpdatesMax; ++tries) {
    CO_ASSIGN_OR_RETURN(const std::optional<dht::Record> record, co_await records.get(key, timeout));
    if (!record) co_return false;
    LeasedRecord leased(*record);
    const std::optional<FoundLease> found = leased.found();
    if (!found || found->lease.session != session || found->lease.hold != hold.value_or(found->lease.hold))
      co_return false;
    if (update == LeaseUpdate::mark && found->lease.recalled) co_return true;
    BatchPlan plan = also;
    plan.require_version(key, record->version);
    leased.update(plan, update);
    CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await records.commit(plan.take(), timeout));
    if (commit.done) co_return true;
  }
  co_return file_is_leased();
}

}  // namespace

LeaseReader LeaseReader::for_listing(Instant now, Duration timeout) {
  constexpr Duration kListingWaits = seconds(1);
  LeaseReader reader;
  reader.gives_up = now + std::min(kListingWaits, timeout / 2);
  return reader;
}

Error file_is_leased() { return Error(Code::busy, "another client has not stored its changes of the file yet"); }

Status apply_lease(LeaseGuard* guard, LoadedInode& loaded, const Change& change) {
  std::optional<WriteLease>& lease = loaded.inode.lease;
  const bool own = lease && change.lease && lease->is(change.lease->lease);
  const bool takes = change.lease && change.lease->step == LeaseStep::take;
  if (change.lease && !own && !takes)
    return Error(Code::expired, "the lock or lease on the file was lost, because the client was not responding");
  if (lease && !own && guard != nullptr) {
    guard->recall(loaded.found_lease());
    return takes ? Error(Code::in_use, "another client has a write lease on the file") : file_is_leased();
  }
  if (takes && loaded.inode.type != FileType::regular) return Error(Code::invalid_argument, "not a regular file");
  if (takes && !own) lease = change.lease->lease;
  if (own && change.lease->step == LeaseStep::end) lease.reset();
  return Status();
}

Task<Result<std::optional<FoundLease>>> read_lease(dht::Records& records, dht::Key key, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const std::optional<dht::Record> record, co_await records.get(std::move(key), timeout));
  if (!record) co_return std::nullopt;
  co_return LeasedRecord(*record).found();
}

Task<Status> update_lease(dht::Records& records, dht::Key record, Id session, std::optional<Id> hold,
                          LeaseUpdate update, Duration timeout) {
  CO_RETURN_IF_ERROR(co_await update_with(records, BatchPlan(), std::move(record), session, hold, update, timeout));
  co_return Status();
}

void erase_directory_lease(BatchPlan& plan, const Id& directory, const WriteLease& lease) {
  plan.erase(key_of(directory, RecordKind::write_lease));
  if (lease.exclusive) plan.erase(key_of(directory, RecordKind::exclusive_lease));
  plan.erase(lock_hold_key(directory, lease.hold));
}

Task<Status> return_directory_lease(dht::Records& records, Id directory, Id session, Id hold, Duration timeout) {
  const dht::Key lease = key_of(directory, RecordKind::write_lease), last_batch = last_batch_key(directory, hold);
  BatchPlan erasure;
  erasure.erase(last_batch);
  CO_ASSIGN_OR_RETURN(const bool held,
                      co_await update_with(records, erasure, lease, session, hold, LeaseUpdate::end, timeout));
  if (held) co_return Status();
  CO_ASSIGN_OR_RETURN(const std::optional<dht::Record> left, co_await records.get(last_batch, timeout));
  if (left) CO_RETURN_IF_ERROR(co_await records.commit(erasure.take(), timeout));
  co_return Status();
}

}  // namespace vnetfs::node

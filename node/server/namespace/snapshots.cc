#include "node/server/namespace/snapshots.h"

#include "node/model/access/access_events.h"
#include "node/model/ledger/outbox.h"
#include "node/model/schema/batch_plan.h"

namespace vnetfs::node {

namespace {

constexpr Duration kNamedWithin = seconds(10), kForgottenWithin = seconds(30);
static_assert(kNamedWithin < dht::EpochCoordinator::kConfirmedWithin);

// The first conditions of a batch that creates a snapshot.
constexpr std::size_t kDirectoryExists = 0, kNameIsFree = 1;

void require_free(BatchPlan& plan, const Snapshots::Location& place) {
  CHECK(plan.require_exists(key_of(place.directory.id, RecordKind::header)) == kDirectoryExists);
  CHECK(plan.require_absent(snapshot_key(place.directory.id, place.name)) == kNameIsFree);
}

dht::Batch naming_batch(const Snapshots::Location& place, const SnapshotRecord& snapshot) {
  BatchPlan plan;
  require_free(plan, place);
  plan.write(snapshot_key(place.directory.id, place.name), encode_record(snapshot));
  return plan.take();
}

void add_snapshot_event(Tree& tree, dht::Batch& batch, const Snapshots::Location& place, const char* action) {
  LedgerEvent event = event_by(place.client.get(), action, place.directory.path.to_string());
  if (place.directory.path.root() && place.directory.id != kRootDirectory)
    event.path = unknown_path(place.directory.id);
  const Id outbox = tree.partition_keys().bins().empty() ? outbox_beside(place.directory.id)
                                                         : tree.partition_keys().bin_near(place.directory.id);
  add_events(tree.env(), batch, outbox, {event.with("name", place.name)});
}

Error directory_removed() { return Error(Code::not_found, "the directory was removed meanwhile"); }

Error missing(const Snapshots::Location& place) {
  return Error(Code::not_found, "the directory has no snapshot named " + place.name);
}

}  // namespace

Task<Result<std::optional<Snapshots::Location>>> Snapshots::find(Caller caller, std::string path, Permission right,
                                                                 Duration timeout) {
  const std::size_t handle = FileHandles::begins(path) ? FileHandles::size_of(path) : 0;
  std::optional<SnapshotPath> parts = snapshot_path_in(path, handle);
  if (!parts) co_return std::optional<Location>();
  // Permission for a part of the directory is not enough: the caller could find out the names of its snapshots.
  Location place{.client = caller.rights};
  CO_ASSIGN_OR_RETURN(place.directory,
                      co_await names_.find_directory(std::move(caller), std::move(parts->directory), right, timeout));
  CO_ASSIGN_OR_RETURN(std::optional<Entry> stored,
                      co_await names_.tree().entry(place.directory.id, std::string(kSnapshotsName), timeout));
  if (stored) co_return std::optional<Location>();
  place.name = std::move(parts->name);
  place.rest = std::move(parts->rest);
  co_return std::optional<Location>(std::move(place));
}

Task<Result<StoredRecord<SnapshotRecord>>> Snapshots::read(const Location& place, Duration timeout) {
  return read_stored<SnapshotRecord>(records_, snapshot_key(place.directory.id, place.name), timeout);
}

Task<Result<std::optional<SnapshotRecord>>> Snapshots::created_before(const Location& place, const Change& change) {
  CO_ASSIGN_OR_RETURN(const auto there, co_await read(place, change.timeout));
  if (!there.exists()) co_return std::optional<SnapshotRecord>();
  if (change.operation && there.value.operation == change.operation) co_return there.value;
  co_return Error(Code::exists, "the directory has a snapshot named " + place.name + " already");
}

Task<Result<SnapshotRecord>> Snapshots::create(Location place, Change change,
                                               std::optional<dht::SnapshotEpoch> latest) {
  auto created = std::make_shared<PendingResult<SnapshotRecord>>(env_.loop());
  tasks_.spawn(create_for(std::move(place), std::move(change), latest, created));
  co_return co_await created->wait();
}

Task<void> Snapshots::create_for(Location place, Change change, std::optional<dht::SnapshotEpoch> latest,
                                 std::shared_ptr<PendingResult<SnapshotRecord>> waiting) {
  auto created = co_await keep_and_name(std::move(place), std::move(change), latest);
  waiting->set(std::move(created));
}

Task<Result<SnapshotRecord>> Snapshots::keep_and_name(Location place, Change change,
                                                      std::optional<dht::SnapshotEpoch> latest) {
  CO_RETURN_IF_ERROR(check_name(place.name));
  CO_ASSIGN_OR_RETURN(std::optional<SnapshotRecord> earlier, co_await created_before(place, change));
  if (earlier) co_return std::move(*earlier);
  bool confirmed = true;
  if (store_buffered) confirmed = co_await store_buffered(env_.now() + change.timeout);
  BatchPlan plan;
  require_free(plan, place);
  std::vector<dht::Condition> conditions = plan.take().conditions;
  if (latest) conditions.push_back(dht::EpochCoordinator::is_latest(*latest));
  auto epoch = co_await epochs_.keep(std::move(conditions), change.timeout);
  if (epoch.is(Code::precondition_failed)) {
    CO_ASSIGN_OR_RETURN(earlier, co_await created_before(place, change));
    if (earlier) co_return std::move(*earlier);
    if (latest) co_return Error(Code::stale, "another snapshot was taken meanwhile");
    co_return directory_removed();
  }
  if (!epoch.ok()) co_return epoch.error();
  SnapshotRecord snapshot{.epoch = *epoch,
                          .created = env_.clock().wall_now().time_since_epoch().count(),
                          .operation = change.operation,
                          .unconfirmed = !confirmed};
  co_return co_await name(place, std::move(snapshot));
}

// The snapshot exists from this commit on. If that fails, the epoch is given up.
Task<Result<SnapshotRecord>> Snapshots::name(const Location& place, SnapshotRecord snapshot) {
  dht::Batch batch = naming_batch(place, snapshot);
  dht::EpochHold hold{
      .epoch = snapshot.epoch, .owner = snapshot_key(place.directory.id, place.name), .taken = snapshot.created};
  dht::EpochCoordinator::confirm(batch, hold);
  add_snapshot_event(names_.tree(), batch, place, "snapshot create");
  auto committed = co_await records_.commit(std::move(batch), kNamedWithin);
  if (committed.ok() && committed->done) co_return snapshot;
  CO_ASSIGN_OR_RETURN(bool given_up, co_await epochs_.give_up(snapshot.epoch));
  // The commit has taken effect although no response arrived.
  if (!given_up) co_return snapshot;
  if (!committed.ok()) co_return committed.error();
  if (committed->failed == kDirectoryExists) co_return directory_removed();
  if (committed->failed == kNameIsFree) co_return Code::exists;
  co_return Error(Code::busy, "creating the snapshot took too long");
}

Task<Result<SnapshotRecord>> Snapshots::share(Location place, dht::EpochHold existing) {
  CO_ASSIGN_OR_RETURN(const dht::EpochSeal seal, co_await epochs_.read_seal(kNamedWithin));
  if (existing.epoch <= seal.until) co_return Error(Code::stale, "the snapshot epoch is sealed");
  CO_ASSIGN_OR_RETURN(auto first, co_await read_stored<SnapshotRecord>(records_, existing.owner, kNamedWithin));
  SnapshotRecord snapshot{.epoch = existing.epoch, .created = existing.taken, .unconfirmed = first.value.unconfirmed};
  dht::Batch batch = naming_batch(place, snapshot);
  batch.conditions.push_back(seal.unchanged);
  dht::EpochCoordinator::share(batch, existing, snapshot_key(place.directory.id, place.name));
  add_snapshot_event(names_.tree(), batch, place, "snapshot create");
  CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await records_.commit(std::move(batch), kNamedWithin));
  if (commit.done) co_return snapshot;
  if (commit.failed == kDirectoryExists) co_return directory_removed();
  if (commit.failed == kNameIsFree) co_return Code::exists;
  co_return Error(Code::stale, "another snapshot was deleted meanwhile, or its epoch was sealed");
}

Task<Result<bool>> Snapshots::may_share(dht::SnapshotEpoch epoch, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const dht::EpochSeal seal, co_await epochs_.read_seal(timeout));
  co_return epoch > seal.until;
}

Task<Result<dht::EpochHold>> Snapshots::latest(Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::vector<dht::EpochHold> holds, co_await epochs_.holds(1, timeout));
  co_return holds.empty() ? dht::EpochHold() : std::move(holds.front());
}

Task<Result<bool>> Snapshots::existed_at(dht::SnapshotEpoch epoch, dht::Key key, dht::Version version,
                                         Duration timeout) {
  dht::EpochRecords then = records_at(epoch);
  auto record = co_await then.get(std::move(key), timeout);
  if (record.is(Code::expired)) co_return false;
  if (!record.ok()) co_return record.error();
  co_return record->has_value() && (*record)->version == version;
}

// Successful if this operation has deleted it before.
Task<Status> Snapshots::removed_before(const Location& place, Change change) {
  CO_ASSIGN_OR_RETURN(bool executed,
                      co_await names_.tree().was_executed(place.directory.id, place.name, std::move(change)));
  if (executed) co_return Status();
  co_return missing(place);
}

Task<Status> Snapshots::remove(Location place, Change change) {
  CO_ASSIGN_OR_RETURN(const auto there, co_await read(place, change.timeout));
  if (!there.exists()) co_return co_await removed_before(place, std::move(change));
  const dht::Key owner = snapshot_key(place.directory.id, place.name);
  BatchPlan plan;
  plan.require_version(owner, there.version);
  plan.erase(owner);
  if (change.operation) {
    OperationRecord operation{.at = env_.clock().wall_now().time_since_epoch().count()};
    dht::Key key = key_of(place.directory.id, RecordKind::operation, *change.operation);
    plan.require_absent(key);
    plan.write(std::move(key), encode_record(operation));
  }
  dht::Batch batch = plan.take();
  dht::EpochCoordinator::release(batch, there.value.epoch, owner);
  add_snapshot_event(names_.tree(), batch, place, "snapshot delete");
  auto removed = co_await records_.commit(std::move(batch), change.timeout);
  if (!removed.ok()) co_return removed.error();
  if (!removed->done && removed->failed == 0 && removed->found) {
    // The record may still be that of the same snapshot, whose contents were noted meanwhile.
    CO_ASSIGN_OR_RETURN(const SnapshotRecord now, decode_record<SnapshotRecord>(removed->found->value));
    if (now.epoch == there.value.epoch) co_return co_await remove(std::move(place), std::move(change));
  }
  if (!removed->done) co_return co_await removed_before(place, std::move(change));
  tasks_.spawn(epochs_.forget_if_released(there.value.epoch, kForgottenWithin));
  co_return Status();
}

Task<Result<std::vector<Snapshots::Named>>> Snapshots::list(Id directory, Duration timeout) {
  std::vector<Named> all;
  ByteVector from = begin_of(RecordKind::snapshot);
  while (!from.empty()) {
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await records_.scan(directory, from, end_of(RecordKind::snapshot),
                                                               dht::ScanLimits(), timeout));
    for (const dht::Record& record : page.records) {
      Named& named = all.emplace_back();
      named.version = record.version;
      named.name = as_text(ByteView(record.key.name).subspan(1));
      CO_ASSIGN_OR_RETURN(named.snapshot, decode_record<SnapshotRecord>(record.value));
    }
    from = std::move(page.next);
  }
  co_return all;
}

Task<Result<std::unique_ptr<SnapshotView>>> Snapshots::open(Location place, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const auto there, co_await read(place, timeout));
  if (!there.exists()) co_return missing(place);
  co_return std::make_unique<SnapshotView>(env_, partitions_, there.value.epoch, std::move(place.directory));
}

}  // namespace vnetfs::node

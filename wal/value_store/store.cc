#include "wal/value_store/store.h"

#include <algorithm>

#include "base/hash.h"
#include "base/log.h"
#include "base/loop_scheduler.h"
#include "base/pending_result.h"
#include "base/yield.h"
#include "wal/value_store/core.h"
#include "wal/value_store/reclaimer.h"
#include "wal/value_store/recovery.h"

namespace vnetfs::wal::values {

namespace {
// More waiting puts are refused with `busy`.
constexpr std::size_t kWaitingPutsMax = 16 * 1024;
constexpr std::uint32_t kBusyRetryMs = 50;
// Pause after an error in background work.
constexpr Duration kAfterError = seconds(5);
constexpr Duration kSpacePollPeriod = seconds(1);
// Write a checkpoint when the new records reach this share of the store, since the index takes 40 bytes for each value.
constexpr std::uint64_t kCheckpointRecordShare = 4;
constexpr std::uint64_t kCheckpointByteShare = 8;
// Bytes to read from the page cache before other tasks run.
constexpr std::uint64_t kQuickBytesMax = 256 * kKiB;

Value value_of(StoredValue&& stored, std::uint64_t touched) {
  const CopyNumber number = CopyNumber::unpack(std::max(stored.header.number, touched));
  return Value{std::move(stored.bytes), stored.header.length, stored.header.form, number};
}

// Reserves space for a write. If there is none, wakes the maintenance task to reclaim some.
Task<Result<Space::Claim>> admit(StoreCore& core, std::uint64_t bytes) {
  auto claim = co_await core.space.claim(bytes);
  if (claim.is(Code::no_space)) core.maintenance.notify_all();
  co_return claim;
}

// `erased`: the header of the value's record, with its current copy number.
Task<Status> append_erasure(StoreCore& core, RecordKind kind, RecordHeader erased, std::uint32_t segment,
                            std::uint64_t offset) {
  PendingRecord record(core.env.loop());
  record.header = RecordHeader{.kind = kind, .number = erased.number, .id = erased.id};
  record.header.refer_to(segment, offset);
  // The segment from which the value was copied may still hold it.
  if (core.catalog.exists(erased.old_segment)) record.header.length = erased.old_segment;
  co_return co_await core.appender->append(record);
}

}  // namespace

// Counts running client operations, for which stop() waits.
class ValueStore::Operation {
 public:
  explicit Operation(ValueStore& store) : store_(store) {
    ++store_.operations_;
    ++store_.core_->foreground;
  }
  ~Operation() {
    --store_.core_->foreground;
    store_.operation_ended();
  }
  Operation(const Operation&) = delete;
  Operation& operator=(const Operation&) = delete;

 private:
  ValueStore& store_;
};

void ValueStore::operation_ended() {
  if (--operations_ == 0) drained_.wake();
}

// --- opening and closing ---

ValueStore::ValueStore(Env& env, std::string directory, ValueStoreOptions options)
    : core_(std::make_unique<StoreCore>(env, std::move(directory), std::move(options))),
      drained_(env.loop()),
      group_(env.loop()) {}

ValueStore::~ValueStore() { CHECK_MSG(stopped_, "call stop() before destroying a value store"); }

Task<Result<std::unique_ptr<ValueStore>>> ValueStore::open(Env& env, std::string directory, ValueStoreOptions options) {
  if (options.segment_bytes < kSegmentHeaderBytes || options.segment_bytes > kSegmentBytesMax / 2)
    co_return Error(Code::bad_config, "segment_bytes must be below 2 GiB");
  std::unique_ptr<ValueStore> store(new ValueStore(env, std::move(directory), std::move(options)));
  Status started = co_await store->start();
  if (started.ok()) co_return std::move(store);
  store->core_->stopping = true;
  co_await store->group_.stop();
  if (store->core_->appender) co_await store->core_->appender->stop();
  co_await store->core_->syncer.stop();
  store->stopped_ = true;
  co_return std::move(started.error());
}

Task<Status> ValueStore::start() {
  StoreCore& core = *core_;
  Disk& disk = core.env.disk();
  CO_RETURN_IF_ERROR(co_await disk.make_directories(core.directory));
  CO_ASSIGN_OR_RETURN(core.lock, co_await disk.lock(core.path("LOCK")));
  CO_ASSIGN_OR_RETURN(report_, co_await recover(core));
  CO_RETURN_IF_ERROR(co_await core.space.refresh());
  core.appender = std::make_unique<Appender>(core);
  reclaimer_ = std::make_unique<Reclaimer>(core);
  core.on_tail_growth = [this] {
    if (core_->options.background && checkpoint_due()) core_->maintenance.notify_all();
  };
  for (const Damage& damage : report_.damaged) core.report(damage);
  // Some of these values may have been synced just before the last process ended; only the user of the store can tell.
  for (const Damage& damage : report_.torn)
    if (damage.id && !core.catalog.find(*damage.id)) core.report(damage);
  for (auto& [id, location] : report_.to_quarantine) co_await core.quarantine.recheck(id, location);
  core.env.log().info(core.options.name, "open", Field("directory", core.directory), Field("epoch", core.epoch),
                      Field("values", core.catalog.index().size()), Field("segments", core.catalog.segment_count()),
                      Field("tail_records", report_.records_read), Field("damaged", report_.damaged.size()),
                      Field("torn", report_.torn.size()));
  if (core.options.background) {
    group_.spawn(maintain());
    group_.spawn(core.quarantine.keep_retrying());
  }
  co_return core.usable();
}

Task<Status> ValueStore::stop() {
  if (stopped_) co_return Status();
  StoreCore& core = *core_;
  core.stopping = true;
  co_await group_.stop();
  while (operations_ > 0) co_await drained_.wait_uncancellable();
  co_await group_.join();  // started by the last operations
  co_await core.appender->stop();
  Status status = co_await core.syncer.sync();
  if (status.ok() && core.tail_records > 0) status = co_await core.checkpoint();
  co_await core.syncer.stop();
  for (auto& segment : core.catalog.segments()) core.files.close(*segment);
  core.lock.reset();
  stopped_ = true;
  co_return status;
}

// --- writing ---

Task<Result<PutResult>> ValueStore::put(Id id, Buffer bytes, std::uint16_t form, bool matches) {
  CO_RETURN_IF_ERROR(core_->usable());
  if (bytes.size() > kValueBytesMax) co_return Error(Code::too_large, "a value must not exceed 8 MiB");
  Operation operation(*this);
  // The syncs of other clients wait for this write.
  const LoopCharge shared(core_->env.loop());
  std::optional<Permit> permit = core_->writing.try_acquire(bytes.size() + kRecordHeaderBytes);
  if (!permit) {
    if (core_->writing.waiting() >= kWaitingPutsMax) co_return Error(Code::busy).with_retry_after(kBusyRetryMs);
    CO_ASSIGN_OR_RETURN(permit, co_await core_->writing.acquire(bytes.size() + kRecordHeaderBytes));
  }
  KeyLock lock = core_->locks.try_acquire(id);
  if (!lock) {
    CO_ASSIGN_OR_RETURN(lock, co_await core_->locks.acquire(id));
    CO_RETURN_IF_ERROR(core_->usable());
  }
  co_return co_await put_locked(id, std::move(bytes), form, matches);
}

Task<Result<PutResult>> ValueStore::put_locked(Id id, Buffer bytes, std::uint16_t form, bool matches) {
  StoreCore& core = *core_;
  if (core.catalog.find(id)) {
    Buffer known;
    if (matches) known = bytes;
    CO_ASSIGN_OR_RETURN(std::optional<PutResult> touched, co_await touch_locked(id, std::move(known)));
    if (touched) co_return *touched;
    co_return co_await replace_quarantined(id, std::move(bytes), form, matches);
  }
  CO_RETURN_IF_ERROR(core.space.check_index());
  co_return co_await append_value(id, std::move(bytes), form, matches);
}

// The old copy may be the last one, and may become readable again. It gives way only to verified and durable bytes.
Task<Result<PutResult>> ValueStore::replace_quarantined(Id id, Buffer bytes, std::uint16_t form, bool matches) {
  StoreCore& core = *core_;
  CHECK(core.quarantine.find(id));
  const QuarantinedCopy old = *core.quarantine.find(id);
  if (!matches && core.options.matches_id && !old.wrong_content) {
    auto work = [&] { return core.options.matches_id(id, form, bytes); };
    matches = co_await core.env.pool().run(work);
    if (!matches) co_return Error(Code::invalid_argument, "the bytes of the value do not match its id");
  }
  CO_ASSIGN_OR_RETURN(const PutResult result, co_await append_value(id, std::move(bytes), form, matches));
  core.quarantine.forget(id);
  CO_RETURN_IF_ERROR(co_await core.syncer.sync());
  // The put has succeeded without it, since the new copy has the higher number.
  (void)(co_await append_erasure(core, RecordKind::quarantine, old.header, old.segment->number, old.location.offset()))
      .ok();
  co_return result;
}

Task<Result<PutResult>> ValueStore::append_value(Id id, Buffer bytes, std::uint16_t form, bool matches) {
  StoreCore& core = *core_;
  const RecordHeader header{
      .form = form, .id = id, .length = static_cast<std::uint32_t>(bytes.size()), .encrypted = core.encrypted()};
  const std::uint64_t size = header.record_bytes();
  Space::Claim claim = core.space.try_claim(size);
  if (!claim) {
    CO_ASSIGN_OR_RETURN(claim, co_await admit(core, size));
  }
  PendingRecord record(core.env.loop());
  record.header = header;
  // The caller's bytes are shared, so they cannot be encrypted in place.
  Buffer stored = header.encrypted ? Buffer::allocate(bytes.size()) : bytes;
  record.value = stored.view();
  auto work = [&] {
    return header.encrypted ? seal_value(header, bytes, stored.writable(), *core.options.cipher)
                            : bytes.block_checksums();
  };
  if (core.needs_pool(bytes.size())) {
    record.checksums = co_await core.env.pool().run(work);
  } else {
    record.checksums = work();
  }
  bytes = Buffer();
  PutResult result{.number = core.next_number(), .length = header.length, .form = form};
  record.header.number = result.number.packed();
  core.verified.erase(id);
  CO_RETURN_IF_ERROR(co_await core.appender->append(record));
  if (matches) core.verified.put(id, true);
  co_return result;
}

// Returns nothing if there is no intact copy.
Task<Result<std::optional<PutResult>>> ValueStore::touch_locked(Id id, Buffer known) {
  StoreCore& core = *core_;
  std::optional<PutResult> none;
  Location location = core.catalog.find(id);
  const QuarantinedCopy* suspect = core.quarantine.find(id);
  if (!location || (suspect && suspect->wrong_content)) co_return none;
  auto segment = core.catalog.at(location.ordinal());
  // A new copy number promises that the value exists, so its bytes are verified.
  auto stored = co_await read_value(core, segment, id, location, 0, kValueBytesMax);
  if (maybe_damaged(stored)) {
    const bool damaged = co_await core.quarantine.verify(id);
    if (damaged) co_return none;
    co_return Error(Code::io_error, "transient read error");
  }
  if (!stored.ok()) co_return as_disk_error(std::move(stored).error());
  if (core.options.matches_id && !core.verified.contains(id)) {
    // Comparing bytes is much faster than computing an id.
    auto work = [&core, &id, &known, form = stored->header.form, value = stored->bytes] {
      return (!known.empty() && equal(known.view(), value.view())) || core.options.matches_id(id, form, value);
    };
    bool right = co_await core.env.pool().run(work);
    if (!right) {
      co_await core.quarantine.add_wrong_content(id);
      co_return none;
    }
    core.verified.put(id, true);
  }
  core.quarantine.release(id);
  CO_ASSIGN_OR_RETURN(Space::Claim claim, co_await admit(core, kRecordHeaderBytes));
  PutResult result{.existed = true, .length = stored->header.length, .form = stored->header.form};
  CO_ASSIGN_OR_RETURN(result.number, co_await core.append_touch(id));
  co_return std::optional<PutResult>(result);
}

Task<Result<PutResult>> ValueStore::touch(Id id) {
  CO_RETURN_IF_ERROR(core_->usable());
  Operation operation(*this);
  CO_ASSIGN_OR_RETURN(KeyLock lock, co_await core_->locks.acquire(id));
  CO_ASSIGN_OR_RETURN(std::optional<PutResult> touched, co_await touch_locked(id, Buffer()));
  if (!touched) co_return Code::not_found;
  co_return *touched;
}

Task<Status> ValueStore::sync(std::uint64_t epoch, std::vector<std::uint64_t> sequences) {
  if (epoch != core_->epoch)
    co_return Error(Code::forgotten, "the copies were put before the last restart; put them again");
  for (std::uint64_t sequence : sequences)
    if (sequence == 0 || sequence > core_->last_sequence)
      co_return Error(Code::invalid_argument, "unknown copy number");
  co_return co_await sync();
}

Task<Status> ValueStore::sync() {
  CO_RETURN_IF_ERROR(core_->usable());
  Operation operation(*this);
  co_return co_await core_->syncer.sync();
}

// --- reading ---

Task<Result<Value>> ValueStore::get(Id id, std::uint64_t offset, std::uint64_t length) {
  StoreCore& core = *core_;
  CO_RETURN_IF_ERROR(core.usable());
  Operation operation(*this);
  for (int attempt = 0;; ++attempt) {
    Location location = core.catalog.find(id);
    if (!location) co_return Code::not_found;
    const QuarantinedCopy* suspect = core.quarantine.find(id);
    if (suspect && (suspect->wrong_content || suspect->may_be_torn())) co_return Code::not_found;
    std::uint64_t touched = location.touched() ? core.catalog.touch_number(id) : 0;
    auto quick = read_cached_value(core, *core.catalog.at(location.ordinal()), id, location, offset, length);
    if (quick) {
      // Clients that read from memory only must not block the loop.
      quick_bytes_ += quick->bytes.size() + kRecordHeaderBytes;
      if (quick_bytes_ >= kQuickBytesMax) {
        quick_bytes_ = 0;
        co_await yield(core.env.loop());
      }
      co_return value_of(std::move(*quick), touched);
    }
    auto stored = co_await read_value(core, core.catalog.at(location.ordinal()), id, location, offset, length);
    if (stored.ok()) co_return value_of(std::move(*stored), touched);
    if (stored.is(Code::invalid_argument) || stored.is(Code::cancelled)) co_return std::move(stored).error();
    // The value was moved meanwhile, or the read error was transient.
    Location now = core.catalog.find(id);
    const bool moved = !now || !now.same_record(location);
    if (!moved && maybe_damaged(stored) && core.quarantine.find(id))
      co_return Error(Code::damaged, std::string(stored.error().message()));
    if (attempt < (moved ? 8 : 1)) continue;
    if (maybe_damaged(stored)) group_.spawn(core.quarantine.recheck(id, location));
    co_return as_disk_error(std::move(stored).error());
  }
}

Task<Result<Remains>> ValueStore::remains(Id id) {
  CO_RETURN_IF_ERROR(core_->usable());
  Operation operation(*this);
  CO_ASSIGN_OR_RETURN(const KeyLock lock, co_await core_->locks.acquire(id));
  const Location location = core_->catalog.find(id);
  if (!location) co_return Code::not_found;
  co_return co_await read_remains(*core_, id, location);
}

Task<Result<ValueInfo>> ValueStore::stat(Id id) {
  StoreCore& core = *core_;
  CO_RETURN_IF_ERROR(core.usable());
  Operation operation(*this);
  CO_ASSIGN_OR_RETURN(KeyLock lock, co_await core.locks.acquire(id));
  Location location = core.catalog.find(id);
  if (!has(id)) co_return Code::not_found;
  auto header = co_await read_header(core, core.catalog.at(location.ordinal()), id, location);
  if (maybe_damaged(header)) group_.spawn(core.quarantine.recheck(id, location));
  if (!header.ok()) co_return as_disk_error(std::move(header).error());
  const CopyNumber number = CopyNumber::unpack(std::max(header->number, core.catalog.touch_number(id)));
  co_return ValueInfo{header->length, header->form, number};
}

bool ValueStore::has(const Id& id) const { return core_->catalog.find(id) && !core_->quarantine.find(id); }

std::optional<ValueInfo> ValueStore::quarantined(const Id& id) const {
  const QuarantinedCopy* copy = core_->quarantine.find(id);
  if (!copy) return std::nullopt;
  return ValueInfo{copy->header.length, copy->header.form, CopyNumber::unpack(copy->header.number)};
}

bool ValueStore::recently_verified(const Id& id) const {
  return !core_->options.matches_id || core_->verified.contains(id);
}

std::vector<Id> ValueStore::list(const std::optional<Id>& after, std::size_t max) const {
  return core_->catalog.index().list(after, max);
}

// --- erasing ---

Task<Result<Erased>> ValueStore::erase(Id id, CopyNumber up_to) {
  StoreCore& core = *core_;
  CO_RETURN_IF_ERROR(core.usable());
  if (!up_to.valid()) co_return Error(Code::invalid_argument, "invalid copy number");
  Operation operation(*this);
  CO_ASSIGN_OR_RETURN(KeyLock lock, co_await core.locks.acquire(id));
  CO_ASSIGN_OR_RETURN(Erased erased, co_await erase_locked(id, up_to));
  lock.release();
  // Also needed for `absent`: another call's tombstone may not be synced yet.
  if (erased != Erased::newer) CO_RETURN_IF_ERROR(co_await core.syncer.sync());
  co_return erased;
}

Task<Result<Erased>> ValueStore::erase_locked(Id id, CopyNumber up_to) {
  StoreCore& core = *core_;
  Location location = core.catalog.find(id);
  if (!location) co_return Erased::absent;
  auto segment = core.catalog.at(location.ordinal());
  auto header = co_await read_header(core, segment, id, location);
  if (maybe_damaged(header)) {
    const bool damaged = co_await core.quarantine.verify(id);
    if (damaged) header = core.quarantine.find(id)->header;
  }
  if (!header.ok()) co_return as_disk_error(std::move(header).error());
  header->number = std::max(header->number, core.catalog.touch_number(id));
  if (header->number > up_to.packed()) co_return Erased::newer;
  CO_RETURN_IF_ERROR(co_await append_erasure(core, RecordKind::tombstone, *header, segment->number, location.offset()));
  core.quarantine.forget(id);
  core.maintenance.notify_all();
  co_return Erased::done;
}

// --- maintenance ---

Task<Result<ScrubReport>> ValueStore::scrub(ScrubOptions options) {
  CO_RETURN_IF_ERROR(core_->usable());
  co_return co_await in_group(values::scrub(*core_, std::move(options)));
}

// Runs long operations in the store's task group, so that stop() can cancel them.
template <class T>
Task<Result<T>> ValueStore::in_group(Task<Result<T>> work) {
  PendingResult<T> done(core_->env.loop());
  auto body = [](Task<Result<T>> inner, PendingResult<T>& out) -> Task<void> {
    auto result = co_await std::move(inner);
    out.set(std::move(result));
  };
  ++operations_;
  TaskGroup::Handle handle;
  group_.spawn(body(std::move(work), done), handle);
  auto result = co_await done.wait();
  if (!done.is_set()) {
    group_.cancel(handle);
    result = co_await done.wait_uncancellable();
  }
  operation_ended();
  co_return result;
}

Task<Result<ReclaimReport>> ValueStore::reclaim() {
  CO_RETURN_IF_ERROR(core_->usable());
  if (reclaiming_) co_return Error(Code::busy, "reclaiming is already running");
  co_return co_await in_group(reclaim_all());
}

Task<Result<ReclaimReport>> ValueStore::reclaim_all() {
  reclaiming_ = true;
  ReclaimReport total;
  Status status;
  while (core_->usable().ok() && reclaimer_->wanted()) {
    auto step = co_await reclaimer_->step();
    if (!step.ok()) {
      status = step.error();
      break;
    }
    total.segments += step->segments;
    total.bytes_freed += step->bytes_freed;
    total.bytes_copied += step->bytes_copied;
    if (step->segments == 0) break;
  }
  reclaiming_ = false;
  if (!status.ok()) co_return status.error();
  co_return total;
}

void ValueStore::set_reclaim_rate(double bytes_per_second) { reclaimer_->set_rate(bytes_per_second); }

void ValueStore::release_gaps() {
  for (const auto& segment : core_->catalog.segments()) {
    if (!segment->pinned && !segment->retries_gaps) continue;
    segment->pinned = segment->retries_gaps = segment->reclaim_failed = false;
    core_->maintenance.notify_all();
  }
}

Task<Status> ValueStore::checkpoint() {
  CO_RETURN_IF_ERROR(core_->usable());
  ++operations_;
  Status status = co_await core_->checkpoint();
  operation_ended();
  co_return status;
}

void ValueStore::seal_segments() { core_->appender->seal_all(); }

bool ValueStore::checkpoint_due() const {
  const StoreCore& core = *core_;
  const std::uint64_t index_bytes = core.catalog.index().size() * sizeof(ValueIndex::Entry);
  return core.tail_records >=
             std::max(core.options.checkpoint_records_min, core.catalog.index().size() / kCheckpointRecordShare) ||
         core.tail_bytes >= std::max(core.options.checkpoint_bytes_min, kCheckpointByteShare * index_bytes);
}

// Background task: writes index checkpoints and reclaims space when needed.
Task<void> ValueStore::maintain() {
  StoreCore& core = *core_;
  // So that the next start does not have to read the last run's segment tails again.
  bool checkpoint_wanted = core.tail_records > 0;
  for (;;) {
    Status status;
    bool idle = true;
    if (checkpoint_wanted || checkpoint_due()) {
      idle = false;
      status = co_await core.checkpoint();
      checkpoint_wanted = false;
    }
    if (status.ok() && !reclaiming_ && reclaimer_->should_seal()) {
      core.appender->seal_all();
      status = co_await core.syncer.sync();
    }
    if (status.ok() && !reclaiming_ && reclaimer_->wanted()) {
      auto step = co_await reclaim_all();
      if (!step.ok()) status = step.error();
      idle = idle && (!step.ok() || step->segments == 0);
    }
    // No event tells when others free space on the disk.
    if (status.ok() && idle && reclaimer_->lacks_space()) {
      idle = false;
      status = co_await sleep_for(core.env, kSpacePollPeriod);
      if (status.ok()) status = co_await core.space.refresh();
    }
    if (status.is(Code::cancelled) || status.is(Code::closed) || !core.broken.ok()) co_return;
    if (!status.ok()) {
      core.env.log().warn(core.options.name, "maintenance failed; retrying", Field("error", status.error()));
      Status slept = co_await sleep_for(core.env, kAfterError);
      if (!slept.ok()) co_return;
      continue;
    }
    if (!idle) continue;
    bool woken = co_await core.maintenance.wait();
    if (!woken) co_return;
  }
}

// --- status ---

std::uint64_t ValueStore::epoch() const { return core_->epoch; }

Status ValueStore::state() const { return core_->broken; }

ValueStoreStats ValueStore::stats() const {
  const StoreCore& core = *core_;
  return ValueStoreStats{.values = core.catalog.index().size(),
                         .touched = core.catalog.touches().size(),
                         .live_bytes = core.catalog.live_bytes(),
                         .stored_bytes = core.catalog.stored_bytes(),
                         .segments = core.catalog.segment_count(),
                         .index_bytes = core.catalog.index().bytes(),
                         .disk_available = core.space.last().available,
                         .damaged = core.damage_count,
                         .quarantined = core.quarantine.size(),
                         .quarantine_bytes = core.quarantine_bytes,
                         .reclaimed_segments = core.reclaimed_segments,
                         .checkpoints = core.checkpoints,
                         .syncs = core.syncer.rounds()};
}

}  // namespace vnetfs::wal::values

#include "wal/value_store/reclaimer.h"

#include <algorithm>

#include "base/endian.h"
#include "base/log.h"
#include "base/metrics.h"
#include "wal/value_store/gaps.h"

namespace vnetfs::wal::values {

namespace {
constexpr std::size_t kReadBytes = kMiB;
// Records are copied in batches of this size; their ids are locked during the write.
constexpr std::size_t kMoveBytes = 512 * kKiB;
constexpr std::size_t kMoveRecords = 128;
// Maximum number of segments reclaimed together, with one index checkpoint.
constexpr std::size_t kGroupMax = 16;
// More small segments than this, as restarts leave them, are merged.
constexpr std::size_t kSmallMax = 32;
// Pause between batches while clients are active.
constexpr Duration kClientPause = microseconds(200);
constexpr double kBurstSeconds = 0.05;

double burst_of(double rate) { return std::max(rate * kBurstSeconds, 2.0 * kReadBytes); }
// While values are refused, segments with at least this share of dead bytes are reclaimed.
constexpr double kDeadShareWhenFull = 0.05;
// A segment that is still being written is worth sealing if it has this part of a segment's size in dead bytes.
constexpr std::uint64_t kDeadPartToSeal = 16;
bool small(const Segment& segment, const ValueStoreOptions& options) { return segment.end < options.segment_bytes / 8; }
}  // namespace

struct Reclaimer::Move {
  explicit Move(Loop& loop) : record(loop) {}
  PendingRecord record;
  ByteVector value;
  KeyLock lock;
};

Reclaimer::Reclaimer(StoreCore& core)
    : core_(core),
      writer_(core),
      rate_(core.env, core.options.reclaim_bytes_per_second, burst_of(core.options.reclaim_bytes_per_second)) {}

void Reclaimer::set_rate(double bytes_per_second) { rate_.set_rate(bytes_per_second, burst_of(bytes_per_second)); }

bool Reclaimer::eligible(const Segment& segment) const {
  // While the source of copied records exists, a tombstone must refer to both segments.
  return segment.sealed && !segment.reclaim_failed && !segment.retries_gaps && segment.quarantined == 0 &&
         segment.durable >= segment.end && segment.copied_from.empty();
}

double Reclaimer::dead_share_wanted() const {
  const double share = core_.options.reclaim_dead_share;
  if (core_.space.full()) return std::min(share, kDeadShareWhenFull);
  return core_.space.scarce() ? share / 2 : share;
}

bool Reclaimer::should_seal() const {
  if (!core_.space.scarce()) return false;
  const double share = dead_share_wanted(), bytes = static_cast<double>(core_.options.segment_bytes / kDeadPartToSeal);
  auto worth = [share, bytes](const auto& segment) {
    const double dead = segment->dead_share();
    return !segment->sealed && dead >= share && dead * static_cast<double>(segment->end) >= bytes;
  };
  return std::ranges::any_of(core_.catalog.segments(), worth);
}

std::vector<std::shared_ptr<Segment>> Reclaimer::choose() const {
  const ValueStoreOptions& options = core_.options;
  const double share = dead_share_wanted();
  std::vector<std::shared_ptr<Segment>> worst, small_segments;
  for (auto& segment : core_.catalog.segments()) {
    if (!eligible(*segment)) continue;
    if (segment->empty() || segment->dead_share() >= share) {
      worst.push_back(segment);
    } else if (small(*segment, options)) {
      small_segments.push_back(segment);
    }
  }
  if (small_segments.size() > kSmallMax) worst.insert(worst.end(), small_segments.begin(), small_segments.end());
  std::stable_sort(worst.begin(), worst.end(), [](auto& a, auto& b) { return a->dead_share() > b->dead_share(); });
  // The copies need space until the old segments are deleted. A segment that does not fit is not begun, since a partial
  // copy would only use space that erasing needs.
  const std::uint64_t kept = options.reserve_bytes / 8 + core_.catalog.checkpoint_bytes();
  const std::uint64_t free_space = core_.space.left() - std::min(core_.space.left(), kept);
  std::vector<std::shared_ptr<Segment>> group;
  std::uint64_t live = 0;
  for (auto& segment : worst) {
    if (group.size() >= kGroupMax) break;
    if (segment->live_total() != 0 && live + segment->live_total() > free_space) continue;
    if (!group.empty() && live + segment->live_total() > options.segment_bytes) continue;
    live += segment->live_total();
    group.push_back(segment);
  }
  return group;
}

bool Reclaimer::wanted() const { return !choose().empty(); }

bool Reclaimer::lacks_space() const {
  auto worth = [this, share = dead_share_wanted()](const auto& segment) {
    return eligible(*segment) && segment->dead_share() >= share;
  };
  return std::ranges::any_of(core_.catalog.segments(), worth) && !wanted();
}

Task<Result<ReclaimReport>> Reclaimer::step() {
  ReclaimReport report;
  CO_RETURN_IF_ERROR(co_await core_.space.refresh());
  std::vector<std::shared_ptr<Segment>> group = choose();
  if (group.empty()) co_return report;
  std::vector<std::shared_ptr<Segment>> emptied;
  for (auto& segment : group) {
    Status status = co_await evacuate(segment, report);
    if (!status.ok() && !status.is(Code::damaged)) {
      writer_.seal();
      co_return std::move(status).error();
    }
    // Tombstones that are still needed have been copied; the others go with the file.
    if (status.ok() && segment->values == 0 && segment->touches == 0) emptied.push_back(segment);
  }
  writer_.seal();
  if (emptied.empty()) co_return report;
  // Order matters: sync the copies, write an index checkpoint that refers to them, then delete the files.
  CO_RETURN_IF_ERROR(co_await core_.syncer.sync());
  CO_RETURN_IF_ERROR(co_await core_.checkpoint());
  // A segment that could not be deleted stays in the catalog, without delaying the others.
  std::vector<std::shared_ptr<Segment>> removed;
  Status failed;
  for (auto& segment : emptied) {
    Status status = co_await core_.env.disk().remove(segment->path);
    if (status.ok() || status.is(Code::not_found)) {
      removed.push_back(segment);
    } else {
      failed = status;
    }
  }
  // Their tombstones are obsolete only when the deletion is durable.
  core_.syncer.directory_changed();
  CO_RETURN_IF_ERROR(co_await core_.syncer.sync());
  for (auto& segment : removed) forget(*segment, report);
  CO_RETURN_IF_ERROR(co_await core_.space.refresh());
  if (!failed.ok()) co_return failed.error();
  co_return report;
}

Task<Status> Reclaimer::throttle(std::uint64_t bytes) {
  if (rate_.rate() != TokenBucket::kUnlimited) co_return co_await rate_.take(static_cast<double>(bytes));
  // Clients go first: full speed only while there are none.
  if (core_.foreground == 0) co_return co_await sleep_for(core_.env, Duration(0));
  co_return co_await sleep_for(core_.env, kClientPause);
}

// Opens the segment, and rescues what its damaged gaps hold.
Task<Result<std::shared_ptr<File>>> Reclaimer::prepare(std::shared_ptr<Segment> segment) {
  if (segment->pinned) {
    CO_RETURN_IF_ERROR(co_await read_gaps(core_, segment));
    CO_RETURN_IF_ERROR(co_await save_gaps(core_, segment));
    segment->pinned = false;
  }
  co_return co_await core_.files.open(segment);
}

// Copies all live records, and tombstones that are still needed, to other segments. Fails with `damaged` if this
// segment must be kept.
Task<Status> Reclaimer::evacuate(std::shared_ptr<Segment> segment, ReclaimReport& report) {
  auto opening = co_await prepare(segment);
  if (!opening.ok()) {
    if (opening.is(Code::cancelled) || opening.is(Code::closed)) co_return std::move(opening).error();
    core_.env.log().error(core_.options.name, "a segment is not reclaimed before the next start",
                          Field("path", segment->path), Field("error", opening.error()));
    segment->reclaim_failed = true;
    co_return Code::damaged;
  }
  std::shared_ptr<File> file = std::move(opening).value();
  SegmentScanner scanner(*file, segment->checksum_seed, kSegmentHeaderBytes, segment->end, kReadBytes,
                         core_.options.cipher);
  Moves moves;
  std::size_t bytes = 0;
  std::uint64_t paid = 0;
  bool gaps = false;
  while (!segment->empty()) {
    if (segment->quarantined > 0) co_return Code::damaged;
    ScanItem item;
    CO_ASSIGN_OR_RETURN(bool more, co_await scanner.next(item));
    if (!more) break;
    if (!item.record) {
      CO_RETURN_IF_ERROR(co_await flush(moves, report));
      const Gap region{item.offset, item.length};
      co_await core_.quarantine.recheck_region(segment, region);
      gaps = true;
      continue;
    }
    auto move = std::make_unique<Move>(core_.env.loop());
    CO_ASSIGN_OR_RETURN(bool needed, co_await still_needed(segment, scanner, item, move->lock, moves, report));
    if (!needed) continue;
    RecordHeader& header = move->record.header;
    header = *item.record;
    if (header.kind == RecordKind::value) {
      CO_ASSIGN_OR_RETURN(ByteView record, co_await scanner.bytes(item));
      ByteView value = record.subspan(header.prefix_bytes(), header.length);
      move->value = to_vector(value);
      move->record.value = move->value;
      for (std::size_t at = kRecordHeaderBytes; at < header.prefix_bytes(); at += kChecksumBytes)
        move->record.checksums.push_back(load_le<std::uint64_t>(record.data() + at));
      header.number = std::max(header.number, core_.catalog.touch_number(header.id));
      header.refer_to(segment->number, item.offset);
    }
    bytes += static_cast<std::size_t>(item.length);
    moves.push_back(std::move(move));
    if (bytes >= kMoveBytes || moves.size() >= kMoveRecords) {
      bytes = 0;
      CO_RETURN_IF_ERROR(co_await flush(moves, report));
    }
    if (scanner.bytes_read() - paid >= kMoveBytes) {
      CO_RETURN_IF_ERROR(co_await flush(moves, report));
      std::uint64_t due = scanner.bytes_read() - paid;
      paid = scanner.bytes_read();
      CO_RETURN_IF_ERROR(co_await throttle(due));
    }
  }
  CO_RETURN_IF_ERROR(co_await flush(moves, report));
  if (gaps) CO_RETURN_IF_ERROR(co_await rewrite_touches(segment, report));
  co_return co_await throttle(scanner.bytes_read() - paid);
}

// Writes touches again whose records are unreadable, but which the index still has.
Task<Status> Reclaimer::rewrite_touches(std::shared_ptr<Segment> segment, ReclaimReport& report) {
  std::vector<Id> ids;
  for (auto& [id, touch] : core_.catalog.touches())
    if (touch.ordinal == segment->ordinal) ids.push_back(id);
  for (const Id& id : ids) {
    auto move = std::make_unique<Move>(core_.env.loop());
    CO_ASSIGN_OR_RETURN(move->lock, co_await core_.locks.acquire(id));
    auto touch = core_.catalog.touches().find(id);
    Location location = core_.catalog.find(id);
    if (touch == core_.catalog.touches().end() || touch->second.ordinal != segment->ordinal || !location) continue;
    RecordHeader& header = move->record.header;
    header = RecordHeader{.kind = RecordKind::touch, .number = touch->second.number, .id = id};
    header.refer_to(core_.catalog.at(location.ordinal())->number, location.offset());
    Moves moves;
    moves.push_back(std::move(move));
    CO_RETURN_IF_ERROR(co_await flush(moves, report));
  }
  co_return Status();
}

// Returns whether the record must be copied, with `lock` holding the lock of its id.
Task<Result<bool>> Reclaimer::still_needed(std::shared_ptr<Segment> segment, SegmentScanner& scanner,
                                           const ScanItem& item, KeyLock& lock, Moves& moves, ReclaimReport& report) {
  const RecordHeader& header = *item.record;
  Catalog& catalog = core_.catalog;
  if (header.erases()) {
    // If opening could not read the tombstone, its value is in use again. A copy would erase it, without its lock.
    const Location live = catalog.find(header.id);
    const bool is_void = live && catalog.at(live.ordinal())->number == header.old_segment &&
                         live.offset() == std::uint64_t(header.old_offset) * kRecordAlignment;
    co_return !is_void && catalog.needs_tombstone(*segment, header.old_segment, header.length);
  }
  auto lives = [&] {
    if (header.kind == RecordKind::touch) {
      auto touch = catalog.touches().find(header.id);
      return touch != catalog.touches().end() && touch->second.number == header.number &&
             touch->second.ordinal == segment->ordinal;
    }
    Location location = catalog.find(header.id);
    return location && location.ordinal() == segment->ordinal && location.offset() == item.offset;
  };
  if (!lives()) co_return false;
  lock = core_.locks.try_acquire(header.id);
  if (!lock) {
    // The current batch may hold the lock: a segment can contain a value and its touch.
    CO_RETURN_IF_ERROR(co_await flush(moves, report));
    CO_ASSIGN_OR_RETURN(lock, co_await core_.locks.acquire(header.id));
  }
  if (!lives()) {
    lock.release();
    co_return false;
  }
  if (header.kind == RecordKind::touch) co_return true;
  CO_ASSIGN_OR_RETURN(ByteView bytes, co_await scanner.bytes(item));
  if (!item.repaired && !item.truncated && record_intact(header, bytes) && !core_.quarantine.find(header.id))
    co_return true;
  const bool quarantined = co_await core_.quarantine.verify(header.id);
  lock.release();
  if (!quarantined) co_return Error(Code::io_error, "transient read error");
  co_return false;
}

Task<Status> Reclaimer::flush(Moves& moves, ReclaimReport& report) {
  if (moves.empty()) co_return Status();
  auto batch = std::exchange(moves, {});
  std::vector<PendingRecord*> records;
  for (auto& move : batch) {
    records.push_back(&move->record);
    report.bytes_copied += move->record.header.record_bytes();
  }
  co_return co_await writer_.write(records);
}

void Reclaimer::forget(Segment& segment, ReclaimReport& report) {
  ++report.segments;
  report.bytes_freed += segment.end;
  ++core_.reclaimed_segments;
  core_.env.metrics()
      .counter("vortex_value_store_reclaimed_bytes_total", "Disk space reclaimed from deleted values", core_.labels())
      .add(segment.end);
  core_.remove_segment(segment);
}

}  // namespace vnetfs::wal::values

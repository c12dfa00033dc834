#include "dht/tables/merge.h"

#include "dht/tables/table_writer.h"

namespace vnetfs::dht {

namespace {

// About 10 MB/s.
constexpr std::size_t kScrubStepBytes = 256 * kKiB;
constexpr Duration kScrubPause = milliseconds(25);

class Merger {
 public:
  Merger(ReplicaFiles& files, MergePlan plan) : env_(files.store().env), plan_(std::move(plan)), writer_(files) {}

  Task<Status> run();
  Task<void> abandon() { return writer_.abandon(); }
  Merged result;

 private:
  Task<Status> add_moved(RecordVersion record);
  Task<Status> end_deleted_key();
  void add_tombstones();

  Env& env_;
  const MergePlan plan_;
  TableWriter writer_;
  // Tombstones of one key, behind which no older version has followed yet; the newest first.
  SortKey deleted_key_;
  std::vector<Version> tombstones_;
  Version purge_ = 0;  // the one among them that is a purge, or 0
};

Task<Status> Merger::run() {
  const CursorOptions options{.positions = plan_.positions, .history = true, .caching = Caching::bypass};
  RecordCursor cursor(plan_.input, RecordRange::between(Key()), options);
  for (;; cursor.next()) {
    while (!cursor.ready()) CO_RETURN_IF_ERROR(co_await cursor.fetch(env_));
    if (!tombstones_.empty() && (cursor.done() || cursor.is_newest())) CO_RETURN_IF_ERROR(co_await end_deleted_key());
    if (cursor.done()) break;
    if (writer_.must_write()) CO_RETURN_IF_ERROR(co_await writer_.write());
    const RecordVersion record = cursor.get();
    if (record.deleted()) {
      deleted_key_.assign(0, record.key);
      tombstones_.push_back(record.version);
      if (record.kind == ValueKind::purge) purge_ = record.version;
      continue;
    }
    add_tombstones();
    if (record.kind == ValueKind::location && plan_.emptied.contains(record.location().file)) {
      CO_RETURN_IF_ERROR(co_await add_moved(record));
    } else {
      writer_.add(record);
    }
  }
  CO_ASSIGN_OR_RETURN(result.table, co_await writer_.finish());
  co_return Status();
}

Task<Status> Merger::add_moved(RecordVersion record) {
  CO_ASSIGN_OR_RETURN(const ByteVector value, co_await read_value(plan_.input.tables, record.location()));
  writer_.add({record.key, record.version, ValueKind::value, value});
  co_return Status();
}

void Merger::add_tombstones() {
  for (const Version version : tombstones_)
    writer_.add({deleted_key_.view(), version, version == purge_ ? ValueKind::purge : ValueKind::tombstone, {}});
  tombstones_.clear();
  purge_ = 0;
}

// Many records live only for a moment. Their tombstones would slow down scans until they reach the oldest table.
Task<Status> Merger::end_deleted_key() {
  bool hides = !plan_.older.tables->empty();
  if (hides && tombstones_.back() <= plan_.horizon) {
    const auto older = std::make_unique<RecordLookup>(plan_.older, key_in(deleted_key_.view()));
    while (!older->ready()) CO_RETURN_IF_ERROR(co_await older->fetch());
    hides = older->has_any_version();
  }
  for (; !hides && !tombstones_.empty() && tombstones_.back() <= plan_.horizon; tombstones_.pop_back())
    result.dropped = std::max(result.dropped, tombstones_.back());
  if (!hides && !tombstones_.empty()) {
    result.late_bytes += tombstones_.size() * deleted_key_.view().size();
    result.late_until = std::max(result.late_until, tombstones_.front());
  }
  add_tombstones();
  co_return Status();
}

}  // namespace

Task<Result<Merged>> merge(ReplicaFiles& files, MergePlan plan) {
  const auto merger = std::make_unique<Merger>(files, std::move(plan));
  const Status merged = co_await merger->run();
  if (merged.ok()) co_return std::move(merger->result);
  if (!merged.is(Code::cancelled)) co_await merger->abandon();
  co_return merged.error();
}

Task<Status> scrub(Env& env, TablePtr table) {
  // A table of its own has no blocks in the cache.
  const TableList fresh = std::make_shared<const std::vector<TablePtr>>(
      1, std::make_shared<const Table>(table->info(), table->file(), table->value_files()));
  table.reset();
  const RecordRange all = RecordRange::between(Key());
  const SortKeyRange range{all.from, all.end};
  const auto cursor = std::make_unique<TableCursor>(*fresh->front(), range, Caching::bypass);
  for (std::size_t bytes = 0;; cursor->next()) {
    while (!cursor->ready()) CO_RETURN_IF_ERROR(co_await cursor->fetch());
    if (cursor->done()) co_return Status();
    const RecordVersion record = cursor->get();
    if (record.kind == ValueKind::location) CO_RETURN_IF_ERROR(co_await read_value(fresh, record.location()));
    bytes += record.bytes();
    if (bytes < kScrubStepBytes) continue;
    bytes = 0;
    CO_RETURN_IF_ERROR(co_await sleep_for(env, kScrubPause));
  }
}

}  // namespace vnetfs::dht

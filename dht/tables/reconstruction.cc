#include "dht/tables/reconstruction.h"

#include <algorithm>

#include "dht/tables/table_writer.h"

namespace vnetfs::dht {

namespace {

CursorOptions all_visible_versions(Positions positions) {
  return {.positions = std::move(positions), .history = true, .caching = Caching::bypass};
}

class Reconstructor {
 public:
  Reconstructor(ReplicaFiles& files, ReadableRecords records, groups::OtherReplicas& others, ValueFiles values)
      : result{.complete_after = records.view.complete_after},
        env_(files.store().env),
        others_(others),
        values_(values),
        holes_(coalesce(std::move(records.holes))),
        own_(std::move(records.view), RecordRange::between(Key()), all_visible_versions(records.positions)),
        writer_(files) {}

  Task<Status> run();
  Task<void> abandon() { return writer_.abandon(); }
  Reconstruction result;

 private:
  struct Answer {
    Excerpt excerpt;
    BlockPtr block;  // null if no replica has answered
    ByteView records() const { return block ? block->records() : ByteView(); }
  };
  Task<Result<Answer>> ask_others(Hole wanted);
  Task<Status> fill(Hole hole);
  // Copies the own versions before this one, except those up to `replaced`, and skips this one.
  Task<Status> copy_own(ByteView key, Version version, Version replaced);
  Task<Status> copy_value(RecordVersion record);

  Env& env_;
  groups::OtherReplicas& others_;
  const ValueFiles values_;
  const std::vector<Hole> holes_;
  RecordCursor own_;
  TableWriter writer_;
};

Task<Status> Reconstructor::run() {
  for (const Hole& hole : holes_) {
    CO_RETURN_IF_ERROR(co_await copy_own(hole.from, kPresent, 0));
    CO_RETURN_IF_ERROR(co_await fill(hole));
  }
  const ByteVector end(1, kSections);
  CO_RETURN_IF_ERROR(co_await copy_own(end, kPresent, 0));
  CO_ASSIGN_OR_RETURN(result.table, co_await writer_.finish());
  co_return Status();
}

// The first complete answer, or else the longest.
Task<Result<Reconstructor::Answer>> Reconstructor::ask_others(Hole wanted) {
  Answer best{.excerpt = {.end = wanted.end}};
  for (std::size_t which = 0; which < others_.count() && !best.excerpt.complete; ++which) {
    const Result<ByteVector> bytes = co_await others_.ask(which, encode(wanted));
    if (bytes.is(Code::cancelled)) co_return bytes.error();
    if (!bytes.ok()) continue;
    CO_ASSIGN_OR_RETURN(Excerpt excerpt, decode<Excerpt>(*bytes));
    CO_ASSIGN_OR_RETURN(BlockPtr block, open_excerpt(excerpt, wanted));
    if (excerpt.complete || block->records().size() >= best.records().size())
      best = {std::move(excerpt), std::move(block)};
  }
  co_return best;
}

Task<Status> Reconstructor::fill(Hole hole) {
  while (hole.from < hole.end) {
    CO_ASSIGN_OR_RETURN(const Answer answer, co_await ask_others(hole));
    // The damaged block may have had tombstones that the other replica has dropped already.
    const Version replaced = answer.excerpt.complete ? hole.newest : 0;
    for (BlockCursor theirs(answer.records()); !theirs.done(); theirs.next()) {
      CO_RETURN_IF_ERROR(co_await copy_own(theirs.key(), theirs.get().version, replaced));
      writer_.add(theirs.get());
    }
    CO_RETURN_IF_ERROR(co_await copy_own(answer.excerpt.end, kPresent, replaced));
    result.complete_after =
        std::max(result.complete_after, answer.excerpt.complete ? answer.excerpt.complete_after : hole.newest);
    hole.from = answer.excerpt.end;
  }
  co_return Status();
}

Task<Status> Reconstructor::copy_own(ByteView key, Version version, Version replaced) {
  for (;; own_.next()) {
    if (writer_.must_write()) CO_RETURN_IF_ERROR(co_await writer_.write());
    while (!own_.ready()) CO_RETURN_IF_ERROR(co_await own_.fetch(env_));
    if (own_.done()) co_return Status();
    const RecordVersion record = own_.get();
    const int order = compare_bytes(record.key, key);
    if (order > 0 || (order == 0 && record.version < version)) co_return Status();
    if (record.version <= replaced || (order == 0 && record.version == version)) continue;
    if (record.kind == ValueKind::location) {
      CO_RETURN_IF_ERROR(co_await copy_value(record));
    } else {
      writer_.add(record);
    }
  }
}

Task<Status> Reconstructor::copy_value(RecordVersion record) {
  const Result<ByteVector> value = co_await read_value(own_.tables(), record.location());
  if (!value.is(Code::damaged)) {
    CO_RETURN_IF_ERROR(value);
    if (values_ == ValueFiles::copy) record = {record.key, record.version, ValueKind::value, *value};
    writer_.add(record);
    co_return Status();
  }
  const Hole wanted{to_vector(record.key), key_behind(record.key), record.version};
  CO_ASSIGN_OR_RETURN(const Answer answer, co_await ask_others(wanted));
  const BlockCursor theirs(answer.records());
  if (!theirs.done() && theirs.get().version == record.version) {
    writer_.add(theirs.get());
    co_return Status();
  }
  writer_.add({record.key, record.version, ValueKind::tombstone, {}});
  result.lost_values.emplace_back(key_in(record.key).copy(), record.version);
  co_return Status();
}

}  // namespace

Task<Result<Reconstruction>> reconstruct(ReplicaFiles& files, ReadableRecords records, groups::OtherReplicas& others,
                                         ValueFiles values) {
  const auto reconstructor = std::make_unique<Reconstructor>(files, std::move(records), others, values);
  const Status done = co_await reconstructor->run();
  if (done.ok()) co_return std::move(reconstructor->result);
  if (!done.is(Code::cancelled)) co_await reconstructor->abandon();
  co_return done.error();
}

Task<Result<std::vector<RecordTotals>>> count_records(Env& env, RecordView view, Positions positions) {
  std::vector<RecordTotals> totals(positions.size());
  RecordCursor cursor(std::move(view), RecordRange::between(Key()), all_visible_versions(positions));
  // A later version of the key is visible at the positions from `uncounted` on.
  for (std::size_t uncounted = 0;; cursor.next()) {
    while (!cursor.ready()) CO_RETURN_IF_ERROR(co_await cursor.fetch(env));
    if (cursor.done()) co_return totals;
    if (cursor.is_newest()) uncounted = positions.size();
    const RecordVersion record = cursor.get();
    for (; uncounted > 0 && positions[uncounted - 1] >= record.version; --uncounted)
      if (!record.deleted()) totals[uncounted - 1].add(record);
  }
}

}  // namespace vnetfs::dht

#include "dht/partition/partition_salvage.h"

#include <algorithm>

#include "dht/partition/journal.h"
#include "dht/partition/lossy_replay.h"
#include "dht/partition/table_repair.h"

namespace vnetfs::dht {

namespace {

// Losses of single records. The ranges cover the others.
constexpr std::size_t kNotedLossesMax = 100'000;

// The records that must be derived from those that it is given.
class ExpectedDerived {
 public:
  explicit ExpectedDerived(Summarizer summarizer) : summarizer_(summarizer) {}
  bool needs(ByteView name) const { return summarizer_.applies_to(name) || journal_position_in(name); }

  void add(const PackedRecord& source, Version version) {
    std::vector<DerivedChange> changes;
    const Write write{source.key().copy(), to_vector(source.value())};
    if (const auto position = journal_position_in(write.key.name)) {
      const JournalPosition end = position->after(source.value());
      changes.push_back({.key = journal_end_key(write.key.partition_key), .added = Sums{{end.offset, end.checksum}}});
      records.erase(changes.back().key);
    }
    derive(summarizer_, write, nullptr, changes);
    for (const DerivedChange& change : changes) {
      PackedRecordPtr& record = records[change.key];
      const std::optional<ByteVector> value = change.value_after(record.get());
      record = value ? PackedRecord::make(change.key, version, *value, false) : PackedRecordPtr();
    }
  }

  // Erasing the records of a journal does not move its end back.
  bool accepts(const PackedRecord& derived) {
    const Key key = derived.key().copy();
    const PackedRecordPtr& expected = records[key];
    if (key != journal_end_key(key.partition_key)) return expected && equal(expected->value(), derived.value());
    return !expected || journal_end_in(derived.value()).offset >= journal_end_in(expected->value()).offset;
  }

  std::map<Key, PackedRecordPtr> records;  // null: there must be none

 private:
  const Summarizer summarizer_;
};

}  // namespace

Task<Status> PartitionSalvage::run(const groups::ReplicaRemains& remains, groups::OtherReplicas& others) {
  if (remains.machine) state_ = static_cast<const PartitionMachine*>(remains.machine)->state().copy();
  if (!remains.machine) CO_RETURN_IF_ERROR(co_await load(remains));
  index_ = std::max(remains.index, state_.applied());
  CO_RETURN_IF_ERROR(co_await copy_records(others));

  std::vector<Hole> unknown = holes_;
  for (const auto& [key, version] : lost_values_)
    unknown.push_back({to_vector(SortKey(key).view()), key_behind(SortKey(key).view()), version});
  LossyReplay replay(env_, state_, decoder_, index_, std::move(unknown));
  if (!has_head_) replay.note_lost_head();
  CO_RETURN_IF_ERROR(co_await replay.run(remains.entries, remains.end_uncertain));

  if (!has_head_) note({Loss::Kind::checkpoint});
  if (replay.lacks_commands()) note({.kind = Loss::Kind::changes, .range = Hole::of_all_keys(kPresent)});
  for (const auto& lost : lost_values_) {
    CO_ASSIGN_OR_RETURN(const PackedRecordPtr later, co_await read_record(state_.records().view(), lost.first));
    if (!later) note({Loss::Kind::record, lost.first});
    auto may_see = [&lost](const SnapshotEpochs::RetainedEpoch& epoch) { return epoch.position >= lost.second; };
    if (std::ranges::any_of(state_.epochs().retained(), may_see)) note({Loss::Kind::retained, lost.first});
  }
  for (const Key& key : replay.doubtful()) note({Loss::Kind::outdated, key});
  for (const Hole& hole : holes_) CO_RETURN_IF_ERROR(co_await note_outdated(hole));
  co_return co_await finish(remains.home, remains.rebuilt_at);
}

// Without a readable checkpoint, all tables of the directory are used. Their order does not matter to a cursor.
Task<Status> PartitionSalvage::load(const groups::ReplicaRemains& remains) {
  if (remains.directory.empty()) co_return Status();
  ReplicaFiles old(files_.store(), remains.directory);
  CO_RETURN_IF_ERROR(co_await old.load());
  Result<PartitionManifest> manifest = Code::damaged;
  if (remains.checkpoint) manifest = co_await read_manifest(*remains.checkpoint);
  if (!manifest.is(Code::damaged) && !manifest.is(Code::io_error)) CO_RETURN_IF_ERROR(manifest);
  has_head_ = manifest.ok() && state_.decode_head(manifest->head);
  TreeManifest tree = has_head_ ? manifest->records : TreeManifest();
  if (!has_head_) {
    state_ = Partition(state_.number(), state_.summarizer());
    for (const DataFilePtr& file : old.all(FileKind::table))
      tree.tables.push_back({.number = file->number(), .newest = kPresent});
    if (tree.tables.empty()) holes_.push_back(Hole::of_all_keys(kPresent));
  }
  std::vector<TablePtr> tables;
  for (const TableInfo& info : tree.tables) {
    const Result<DataFilePtr> file = old.find(FileKind::table, info.number);
    if (file.ok()) tables.push_back(std::make_shared<const Table>(info, *file, old.all(FileKind::values)));
    if (!file.ok()) holes_.push_back(Hole::of_all_keys(info.newest));
  }
  state_.records().restore(tree.totals, std::move(tables), tree.complete_after);
  co_return Status();
}

Task<Status> PartitionSalvage::copy_records(groups::OtherReplicas& others) {
  ReadableRecords records{state_.records().view(), std::exchange(holes_, {}), state_.epochs().positions()};
  std::vector<TablePtr> tables;
  for (const TablePtr& table : *records.view.tables) {
    CO_ASSIGN_OR_RETURN(const TableRemains remains, co_await find_remains(table));
    records.holes.insert(records.holes.end(), remains.holes.begin(), remains.holes.end());
    if (remains.table) index_ = std::max(index_, tables.emplace_back(remains.table)->info().newest);
  }
  for (Hole& hole : records.holes) hole.newest = std::min(hole.newest, index_);
  records.view.tables = std::make_shared<const std::vector<TablePtr>>(std::move(tables));
  CO_ASSIGN_OR_RETURN(Reconstruction made, co_await reconstruct(files_, records, others, ValueFiles::copy));
  TreeManifest manifest{state_.records().totals(), index_};
  if (made.table) manifest.tables.push_back(made.table->info());
  CO_RETURN_IF_ERROR(compactor_.restore(manifest));
  CO_ASSIGN_OR_RETURN(const bool matches, co_await matches_totals(env_, state_.records().view(), state_));
  if (matches && has_head_) co_return Status();
  lost_values_ = std::move(made.lost_values);
  holes_ = std::move(records.holes);
  co_return Status();
}

// The hole may have hidden what older tables have in its range.
Task<Status> PartitionSalvage::note_outdated(Hole hole) {
  note({.kind = Loss::Kind::blocks, .range = hole});
  RecordCursor cursor(state_.records().view(), RecordRange{hole.from, hole.end}, {.caching = Caching::bypass});
  for (;; cursor.next()) {
    while (!cursor.ready()) CO_RETURN_IF_ERROR(co_await cursor.fetch(env_));
    if (cursor.done() || cursor.get().key.front() >= kDerivedSection) co_return Status();
    if (cursor.get().version < hole.newest && hole.may_have_held(cursor.get().key))
      note({Loss::Kind::outdated, key_in(cursor.get().key).copy()});
  }
}

void PartitionSalvage::note(Loss loss) {
  if (loss.kind < Loss::Kind::record || losses_.size() < kNotedLossesMax) losses_.push_back(std::move(loss));
}

Task<Status> PartitionSalvage::derive_again(Version version) {
  ExpectedDerived expected(state_.summarizer());
  RecordCursor cursor(state_.records().view(), RecordRange::between(Key()), {.caching = Caching::bypass});
  for (;; cursor.next()) {
    while (!cursor.ready()) CO_RETURN_IF_ERROR(co_await cursor.fetch(env_));
    if (cursor.done()) break;
    const bool is_derived = cursor.get().key.front() >= kDerivedSection;
    if (!is_derived && !expected.needs(key_in(cursor.get().key).name)) continue;
    CO_ASSIGN_OR_RETURN(const PackedRecordPtr record, co_await with_value(cursor.tables(), cursor.record()));
    if (!is_derived) {
      expected.add(*record, version);
    } else if (expected.accepts(*record)) {
      expected.records.erase(record->key().copy());
    } else {
      state_.records().put(PackedRecord::tombstone(record->key(), version), record.get());
    }
  }
  for (const auto& [key, record] : expected.records)
    if (record) state_.records().put(record, nullptr);
  co_return Status();
}

// From here on the records are the truth, and the totals follow them.
Task<Status> PartitionSalvage::finish(Id home, Version version) {
  CO_RETURN_IF_ERROR(co_await derive_again(version));
  for (const Loss& loss : losses_)
    state_.records().put(PackedRecord::make(Key{home, loss.name(version)}, version, encode(loss), false), nullptr);
  CO_ASSIGN_OR_RETURN(const std::vector<RecordTotals> totals,
                      co_await count_records(env_, state_.records().view(), state_.epochs().positions()));
  state_.accept_losses(version, totals);
  co_return Status();
}

}  // namespace vnetfs::dht

#include "tools/salvage/partition_replay.h"

#include <algorithm>

#include "dht/partition/journal.h"

namespace vnetfs::salvage {
namespace {

bool precedes(const std::optional<dht::Key>& a, const std::optional<dht::Key>& b) {
  return compare(dht::KeyView(*a), *b) < 0;
}

std::vector<KeyRange> intersection(const std::vector<KeyRange>& a, const std::vector<KeyRange>& b) {
  std::vector<KeyRange> both;
  for (const KeyRange& one : a) {
    for (const KeyRange& other : b) {
      KeyRange range = one;
      if (!range.after || (other.after && precedes(range.after, other.after))) range.after = other.after;
      if (!range.before || (other.before && precedes(other.before, range.before))) range.before = other.before;
      if (!range.after || !range.before || precedes(range.after, range.before)) both.push_back(std::move(range));
    }
  }
  return both;
}

template <class F>
void visit_range(const ScratchRecords& records, const KeyRange& range, F f) {
  records.visit(range.after.value_or(dht::Key()), [&](const dht::PackedRecord& record) {
    if (range.contains(record.key())) f(record);
    return !range.before || compare(record.key(), *range.before) < 0;
  });
}

}  // namespace

void PartitionReplay::doubt() {
  unknown_.assign(1, KeyRange());
  head_known_ = false;
}

void PartitionReplay::take(CheckpointRemains checkpoint, Index index) {
  if (index > index_) doubt();
  for (const KeyRange& range : checkpoint.lost) {
    // The checkpoint may have a record from an older table, whose deletion or later version is lost.
    visit_range(checkpoint.records, range, [&](const dht::PackedRecord& record) {
      auto contains = [&record](const KeyRange& unknown) { return unknown.contains(record.key()); };
      if (std::ranges::none_of(unknown_, contains)) checkpoint.records.erase(record.key());
    });
    visit_range(records_, range,
                [&](const dht::PackedRecord& record) { checkpoint.records.put_if_newer(record.view()); });
  }
  if (!checkpoint.has_head) CHECK(checkpoint.state.decode_head(state_.encode_head()));
  state_ = std::move(checkpoint.state);
  records_ = std::move(checkpoint.records);
  index_ = index;
  unknown_ = intersection(unknown_, checkpoint.lost);
  head_known_ = head_known_ || checkpoint.has_head;
}

bool PartitionReplay::refers_to_missing(const dht::Condition& condition) const {
  if (dht::is_range(condition.must)) return false;
  if (condition.must == dht::Must::exist) return true;
  const dht::PackedRecordPtr record = records_.find(condition.key);
  return condition.version > (record ? record->version() : 0);
}

dht::RecordMap PartitionReplay::records_for(const dht::Command& command) const {
  dht::RecordMap needed;
  auto add = [&needed](dht::PackedRecordPtr record) {
    // Only the version of a large value matters, and the partition could not read the file.
    if (record && record->in_file())
      record = dht::PackedRecord::make(record->key(), record->version(), ByteView(), false);
    if (record) needed.put(std::move(record));
  };
  auto add_replaced = [&](const dht::Batch& batch) {
    for (const dht::Write& write : batch.writes)
      add(records_.find(dht::is_journal_append(write) ? dht::journal_end_key(write.key.partition_key) : write.key));
  };
  for (const dht::Condition& each : command.batch.conditions)
    add(dht::is_range(each.must) ? records_.first_named(each.key, each.end) : records_.find(each.key));
  add_replaced(command.batch);
  const auto prepared = state_.intents().prepared().find(command.transaction);
  if (prepared != state_.intents().prepared().end()) add_replaced(prepared->second.batch);
  return needed;
}

dht::Outcome PartitionReplay::apply(Index index, dht::Command command) {
  const dht::RecordMap before = records_for(command);
  for (dht::RecordMap::Cursor each(before, ByteView()); each.get(); each.next())
    state_.records().put(dht::PackedRecordPtr(each.get()), nullptr);
  dht::Outcome outcome = state_.apply(index, std::move(command));
  const dht::RecordTree after = std::exchange(state_.records(), dht::RecordTree());
  for (dht::RecordMap::Cursor each(after.view().buffers.front(), ByteView()); each.get(); each.next())
    if (each.get() != before.find(each.get()->sort_key())) records_.put(each.get()->view());
  return outcome;
}

void PartitionReplay::take(Index index, std::optional<dht::Command> command) {
  if (index <= index_) return;
  if (index > index_ + 1) doubt();
  index_ = index;
  if (!command) return;
  // The index of a checkpoint may have been estimated too low.
  if (command->kind == dht::CommandKind::open_session && state_.sessions().known(index)) return;
  if (!complete()) {
    std::erase_if(command->batch.conditions, [this](const dht::Condition& one) { return refers_to_missing(one); });
    // The end of a pause may be missing.
    if (const dht::SnapshotEpoch epoch = state_.epochs().paused_for();
        epoch != 0 && !dht::concerns_epoch(command->kind))
      state_.apply(index, dht::Command{.kind = dht::CommandKind::resume, .epoch = epoch});
  }
  const std::uint64_t session = command->operation.session;
  if (!head_known_ && session != 0) {
    // The id of a session is the index at which it was opened.
    if (!state_.sessions().known(session)) state_.apply(session, dht::Command{.kind = dht::CommandKind::open_session});
    // Each command moves the window of the session's operations by a limited amount.
    for (unsigned step = 0; step < kWindowStepsMax; ++step)
      if (apply(index, *command).kind != dht::OutcomeKind::busy) break;
    return;
  }
  apply(index, std::move(*command));
}

}  // namespace vnetfs::salvage

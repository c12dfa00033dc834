#include "tools/salvage/partition_replay.h"

#include <algorithm>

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

std::vector<dht::PackedRecordPtr> records_in(const dht::Partition& state, const KeyRange& range) {
  std::vector<dht::PackedRecordPtr> records;
  state.records().visit(range.after.value_or(dht::Key()), [&](const dht::PackedRecord& record) {
    if (range.contains(record.key())) records.emplace_back(&record);
    return !range.before || compare(record.key(), *range.before) < 0;
  });
  return records;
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
    for (const dht::PackedRecordPtr& record : records_in(checkpoint.state, range)) {
      auto contains = [&record](const KeyRange& unknown) { return unknown.contains(record->key()); };
      if (std::ranges::none_of(unknown_, contains))
        put_record(checkpoint.state, dht::PackedRecord::tombstone(record->key(), record->version()));
    }
    for (dht::PackedRecordPtr& record : records_in(state_, range)) {
      const dht::PackedRecord* other = checkpoint.state.records().find(record->key());
      if (!other || other->version() < record->version()) put_record(checkpoint.state, std::move(record));
    }
  }
  if (!checkpoint.has_head) CHECK(checkpoint.state.decode_head(state_.encode_head()));
  state_ = std::move(checkpoint.state);
  index_ = index;
  unknown_ = intersection(unknown_, checkpoint.lost);
  head_known_ = head_known_ || checkpoint.has_head;
}

bool PartitionReplay::refers_to_missing(const dht::Condition& condition) const {
  if (dht::is_range(condition.must)) return false;
  if (condition.must == dht::Must::exist) return true;
  const dht::PackedRecord* record = state_.records().find(condition.key);
  return condition.version > (record != nullptr ? record->version() : 0);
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
      if (state_.apply(index, *command).kind != dht::OutcomeKind::busy) break;
    return;
  }
  state_.apply(index, std::move(*command));
}

}  // namespace vnetfs::salvage

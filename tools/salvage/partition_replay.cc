#include "tools/salvage/partition_replay.h"

namespace vnetfs::salvage {

void PartitionReplay::doubt() {
  unknown_.assign(1, KeyRange());
  tables_known_ = false;
}

void PartitionReplay::take(CheckpointRemains checkpoint, Index index) {
  if (index > index_) doubt();
  for (const KeyRange& range : checkpoint.lost) {
    auto keep = [&range, &checkpoint](const dht::PackedRecord& record) {
      if (range.before && compare(record.key(), *range.before) >= 0) return false;
      if (!range.after || compare(record.key(), *range.after) > 0)
        checkpoint.state.restore_record(record.key(), record.version(), record.value(), record.in_file());
      return true;
    };
    state_.records().visit(range.after.value_or(dht::Key()), keep);
  }
  if (!checkpoint.has_tables) {
    ByteVector tables;
    Encoder encoder(tables);
    state_.encode_tables(encoder);
    Decoder decoder(tables);
    if (!checkpoint.state.decode_tables(decoder)) tables_known_ = false;
  }
  state_ = std::move(checkpoint.state);
  index_ = index;
  unknown_ = intersection(unknown_, checkpoint.lost);
  tables_known_ = tables_known_ || checkpoint.has_tables;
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
  if (!tables_known_ && session != 0) {
    // The id of a session is the index at which it was opened.
    if (!state_.sessions().known(session)) state_.apply(session, dht::Command{.kind = dht::CommandKind::open_session});
    // Each command moves the window of the session's operations by a limited amount.
    for (unsigned step = 0; step < kWindowStepsMax; ++step)
      if (state_.apply(index, *command).outcome.kind != dht::OutcomeKind::busy) break;
    return;
  }
  state_.apply(index, std::move(*command));
}

}  // namespace vnetfs::salvage

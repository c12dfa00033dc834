#include "dht/partition/frozen_partition.h"

#include "base/yield.h"

namespace vnetfs::dht {

namespace {

// Work per turn before other tasks run. Saving uses larger turns: on a busy node turns are rare, and values written in
// the meantime stay in memory until the checkpoint is complete.
constexpr std::size_t kTurnBytes = 128 * kKiB, kSaveTurnBytes = 512 * kKiB;
constexpr std::size_t kPieceBytes = 512 * kKiB;
static_assert(kPieceBytes + kTurnBytes + kRecordValueMax + 4 * kKiB <= groups::kSnapshotPieceMax);

}  // namespace

FrozenPartition::FrozenPartition(PartitionMachine& machine)
    : machine_(machine), env_(machine.machines_.env()), held_(machine.values_.hold()) {
  const Partition& state = machine.state_;
  for (const RecordMap* records : state.all_records()) maps_.push_back(*records);
  ByteVector tables;
  Encoder encoder(tables);
  state.encode_tables(encoder);
  write_tables(tables, head_);
  if (state.epochs().used()) write_epochs(state.epochs(), head_);
}

std::vector<PackedRecordPtr> FrozenPartition::next_records(std::size_t bytes, ByteVector& out) {
  if (!map_begun_) write_next_map(map_, out);
  map_begun_ = true;
  std::vector<PackedRecordPtr> batch;
  std::size_t size = 0;
  bool more = false;
  auto take = [&](const PackedRecord& record) {
    if (size >= bytes) {
      more = true;
      next_ = record.key().copy();
      return false;
    }
    size += record.size() + record.key().name.size() + 64;
    batch.emplace_back(&record);
    return true;
  };
  maps_[map_].visit(next_, take);
  if (more) return batch;
  next_ = Key();
  map_begun_ = false;
  all_records_ = ++map_ == maps_.size();
  return batch;
}

Task<Result<ByteVector>> FrozenPartition::next_piece() {
  ByteVector piece;
  if (all_) co_return piece;
  if (!head_.empty()) {
    // Pieces may end anywhere within the tables.
    const std::size_t size = std::min(head_.size(), kPieceBytes);
    piece.assign(head_.begin(), head_.begin() + static_cast<std::ptrdiff_t>(size));
    head_.erase(head_.begin(), head_.begin() + static_cast<std::ptrdiff_t>(size));
    co_return piece;
  }
  while (piece.size() < kPieceBytes && !all_records_) {
    std::vector<PackedRecordPtr> batch = next_records(kTurnBytes, piece);
    for (const PackedRecordPtr& record : batch) {
      ++written_;
      if (!record->in_file()) {
        write_record(record->key(), record->version(), record->value(), false, piece);
        continue;
      }
      CO_ASSIGN_OR_RETURN(ByteVector value, co_await machine_.value(record));
      write_record(record->key(), record->version(), value, false, piece);
    }
    co_await yield(env_.loop());
  }
  if (all_records_) {
    write_end(written_, piece);
    all_ = true;
  }
  co_return piece;
}

Task<Status> FrozenPartition::save(wal::CheckpointWriter& to) {
  machine_.moved_.clear();
  machine_.values_.begin_appends();
  CO_RETURN_IF_ERROR(co_await to.write(head_));
  Status saved = co_await save_records(to);
  Status synced = co_await machine_.values_.sync();
  if (saved.ok() && !synced.ok()) saved = synced;
  if (!saved.ok()) {
    machine_.moved_.clear();
    co_return saved;
  }
  machine_.values_.count(live_);
  co_return Status();
}

Task<Status> FrozenPartition::save_records(wal::CheckpointWriter& to) {
  ByteVector out;
  while (!all_records_) {
    out.clear();
    std::vector<PackedRecordPtr> batch = next_records(kSaveTurnBytes, out);
    std::map<std::size_t, ValueLocation> placed;
    CO_RETURN_IF_ERROR(co_await place_values(batch, placed));
    for (std::size_t i = 0; i < batch.size(); ++i) {
      const PackedRecord& record = *batch[i];
      ++written_;
      if (auto at = placed.find(i); at != placed.end()) {
        live_[at->second.file] += at->second.size;
        write_record(record.key(), record.version(), encode(at->second), true, out);
        continue;
      }
      if (record.in_file()) {
        auto location = decode<ValueLocation>(record.value());
        CHECK(location.ok());
        live_[location->file] += location->size;
      }
      write_record(record.key(), record.version(), record.value(), record.in_file(), out);
    }
    CO_RETURN_IF_ERROR(co_await to.write(out));
    co_await yield(env_.loop());
  }
  out.clear();
  write_end(written_, out);
  co_return co_await to.write(out);
}

Task<Status> FrozenPartition::place_values(const std::vector<PackedRecordPtr>& records,
                                           std::map<std::size_t, ValueLocation>& placed) {
  std::vector<std::size_t> which;
  std::vector<ByteVector> moved;  // values read from files, in the order of `which`
  for (std::size_t i = 0; i < records.size(); ++i) {
    const PackedRecord& record = *records[i];
    if (!record.in_file()) {
      if (record.size() > kValueInMemoryMax) {
        which.push_back(i);
        moved.emplace_back();
      }
      continue;
    }
    auto location = decode<ValueLocation>(record.value());
    CHECK(location.ok());
    if (!machine_.values_.moving(*location)) continue;
    CO_ASSIGN_OR_RETURN(ByteVector value, co_await machine_.values_.read(*location));
    which.push_back(i);
    moved.push_back(std::move(value));
  }
  if (which.empty()) co_return Status();
  co_return co_await write_values(records, which, std::move(moved), placed);
}

Task<Status> FrozenPartition::write_values(const std::vector<PackedRecordPtr>& records,
                                           const std::vector<std::size_t>& which, std::vector<ByteVector> moved,
                                           std::map<std::size_t, ValueLocation>& placed) {
  std::vector<ByteView> values;
  for (std::size_t k = 0; k < which.size(); ++k) {
    const PackedRecord& record = *records[which[k]];
    values.push_back(record.in_file() ? ByteView(moved[k]) : record.value());
  }
  CO_ASSIGN_OR_RETURN(std::vector<ValueLocation> written, co_await machine_.values_.append(values));
  for (std::size_t k = 0; k < which.size(); ++k) {
    const PackedRecord& record = *records[which[k]];
    placed[which[k]] = written[k];
    PartitionMachine::Moved note;
    note.key = record.key().copy();
    note.version = record.version();
    note.to = written[k];
    machine_.moved_.push_back(std::move(note));
  }
  co_return Status();
}

}  // namespace vnetfs::dht

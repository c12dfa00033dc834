#include "dht/partition/partition_machine.h"

#include <list>
#include <map>

#include "base/log.h"
#include "base/yield.h"

namespace vnetfs::dht {

namespace {

// Work per step before other tasks run. Saving uses larger steps: on a busy node steps are rare, and values written in
// the meantime stay in memory until the checkpoint is complete.
constexpr std::size_t kStepBytes = 128 * kKiB, kSaveStepBytes = 512 * kKiB;
constexpr std::size_t kPieceBytes = 512 * kKiB;
static_assert(kPieceBytes + kStepBytes + kRecordValueMax + 4 * kKiB <= groups::kSnapshotPieceMax);
// Records removed at once, before other tasks run.
constexpr std::size_t kCleanedUpAtOnce = 256;

ValueLocation location_in(const PackedRecord& record) { return decode<ValueLocation>(record.value()).value(); }

}  // namespace

// The state of a partition at one log index, for a checkpoint or for a snapshot to another replica.
class FrozenPartition final : public groups::FrozenState {
 public:
  explicit FrozenPartition(PartitionMachine& machine);
  Task<Result<ByteVector>> next_piece() override;
  Task<Status> save(wal::CheckpointWriter& to) override;

 private:
  // The next records, all from one map. Writes to `out` if another map begins.
  std::vector<PackedRecordPtr> next_records(std::size_t bytes, ByteVector& out);
  Task<Status> save_records(wal::CheckpointWriter& to);
  // Moves large values to value files and returns their locations.
  Task<Status> place_values(const std::vector<PackedRecordPtr>& records, std::map<std::size_t, ValueLocation>& placed);

  PartitionMachine& machine_;
  Env& env_;
  std::vector<RecordMap> maps_;  // copies of Partition::all_records()
  ValueFiles::Held held_;
  ByteVector head_;  // tables and epochs, as far as they are not written yet
  std::size_t map_ = 0;
  Key next_;  // in maps_[map_]
  bool map_begun_ = true;
  bool all_records_ = false, all_ = false;
  std::uint64_t written_ = 0;
  std::map<std::uint32_t, std::uint64_t> live_;  // bytes of values by file, as referenced by the checkpoint
};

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
    std::vector<PackedRecordPtr> batch = next_records(kStepBytes, piece);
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
    std::vector<PackedRecordPtr> batch = next_records(kSaveStepBytes, out);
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
        const ValueLocation location = location_in(record);
        live_[location.file] += location.size;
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
  std::vector<ByteView> values;  // in the order of `which`
  std::list<ByteVector> read;    // owns those that come from files
  for (std::size_t i = 0; i < records.size(); ++i) {
    const PackedRecord& record = *records[i];
    const bool moves =
        record.in_file() ? machine_.values_.moving(location_in(record)) : record.size() > kValueInMemoryMax;
    if (!moves) continue;
    if (record.in_file()) {
      const ValueLocation location = location_in(record);
      CO_ASSIGN_OR_RETURN(read.emplace_back(), co_await machine_.values_.read(location));
    }
    which.push_back(i);
    values.push_back(record.in_file() ? ByteView(read.back()) : record.value());
  }
  if (which.empty()) co_return Status();
  CO_ASSIGN_OR_RETURN(std::vector<ValueLocation> written, co_await machine_.values_.append(values));
  for (std::size_t k = 0; k < which.size(); ++k) {
    const PackedRecord& record = *records[which[k]];
    placed[which[k]] = written[k];
    machine_.moved_.push_back(PartitionMachine::Moved{record.key().copy(), record.version(), written[k]});
  }
  co_return Status();
}

PartitionMachine::PartitionMachine(PartitionMachineFactory& machines, PartitionNumber number, std::string directory)
    : machines_(machines),
      state_(number),
      values_(machines.env_, machines.open_, std::move(directory)),
      tasks_(machines.env_.loop()) {
  account();
}

PartitionMachine::~PartitionMachine() {
  machines_.memory_ -= memory_;
  machines_.memory_gauge_.set(machines_.memory_);
  machines_.kept_memory_ -= kept_memory_;
  machines_.retained_gauge_.set(machines_.kept_memory_);
}

void PartitionMachine::account() {
  const std::size_t now = state_.footprint();
  machines_.memory_ += now - memory_;
  machines_.memory_gauge_.set(machines_.memory_);
  memory_ = now;
  if (!state_.epochs().used()) return;
  const std::size_t kept = state_.epochs().footprint();
  machines_.kept_memory_ += kept - kept_memory_;
  machines_.retained_gauge_.set(machines_.kept_memory_);
  kept_memory_ = kept;
}

void PartitionMachine::follow_epochs() {
  const SnapshotEpochs& epochs = state_.epochs();
  const bool paused = epochs.paused_for() != 0 && epochs.paused_for() != pause_reported_;
  pause_reported_ = epochs.paused_for();
  if (paused && machines_.on_pause_) machines_.on_pause_(state_.number(), pause_reported_);
  if (cleaning_up_ || !epochs.has_forgotten()) return;
  cleaning_up_ = true;
  tasks_.spawn(clean_up_epochs());
}

Task<void> PartitionMachine::clean_up_epochs() {
  bool more = true;
  while (more && !tasks_.cancelled()) {
    co_await yield(machines_.env_.loop());
    more = state_.clean_up_epochs(kCleanedUpAtOnce);
    account();
  }
  cleaning_up_ = false;
}

Result<ByteVector> PartitionMachine::apply(groups::Index index, ByteView command) {
  ASSIGN_OR_RETURN(Command decoded, machines_.options_.decoder(command));
  Applied applied = state_.apply(index, std::move(decoded));
  account();
  if (state_.epochs().used()) follow_epochs();
  ApplyResult answer{.outcome = std::move(applied.outcome)};
  if (applied.found) {
    const PackedRecord& found = *applied.found;
    answer.outcome.found = Record{found.key().copy(), found.version(), to_vector(found.value())};
    answer.found_in_file = found.in_file();
  }
  return encode(answer);
}

std::unique_ptr<groups::FrozenState> PartitionMachine::freeze() { return std::make_unique<FrozenPartition>(*this); }

void PartitionMachine::checkpointed() {
  for (const Moved& moved : moved_) state_.move_value(moved.key, moved.version, encode(moved.to));
  moved_ = std::vector<Moved>();
  account();
  tasks_.spawn(values_.remove_dead());
}

Task<void> PartitionMachine::checkpoint_failed() {
  moved_ = std::vector<Moved>();
  return values_.undo_appends();
}

Task<Status> PartitionMachine::load(wal::CheckpointReader& from) {
  if (from.label() != kStateFormat && from.label() != kStateFormatWithEpochs) co_return Code::unsupported_version;
  CO_RETURN_IF_ERROR(co_await values_.load());
  StateReader reader(state_);
  while (true) {
    CO_ASSIGN_OR_RETURN(ByteView bytes, co_await from.next());
    if (bytes.empty()) break;
    CO_RETURN_IF_ERROR(reader.feed(bytes, kRecordValueMax));
  }
  CO_RETURN_IF_ERROR(reader.finish());
  account();
  follow_epochs();
  co_return check_values();
}

Status PartitionMachine::check_values() const {
  Status status;
  auto examine = [this, &status](const PackedRecord& record) {
    if (!record.in_file()) return true;
    auto location = decode<ValueLocation>(record.value());
    if (location.ok() && values_.knows(*location)) return true;
    status = Error(Code::damaged, "a value file is missing or too short");
    return false;
  };
  for (const RecordMap* records : state_.all_records()) records->visit(Key(), examine);
  return status;
}

Task<Status> PartitionMachine::add_piece(std::uint32_t format, ByteVector piece) {
  if (format != kStateFormat && format != kStateFormatWithEpochs) co_return Code::unsupported_version;
  if (!reader_) reader_ = std::make_unique<StateReader>(state_);
  CO_RETURN_IF_ERROR(reader_->feed(piece, kValueInMemoryMax));
  Status kept = co_await keep_large(reader_->take_large());
  account();
  co_return kept;
}

Task<Status> PartitionMachine::keep_large(std::vector<StateReader::LargeRecord> records) {
  if (records.empty()) co_return Status();
  std::vector<ByteView> values;
  for (const StateReader::LargeRecord& record : records) values.push_back(record.value);
  CO_ASSIGN_OR_RETURN(std::vector<ValueLocation> written, co_await values_.append(values));
  for (std::size_t i = 0; i < records.size(); ++i)
    state_.restore_record(records[i].key, records[i].version, encode(written[i]), true, records[i].map);
  co_return Status();
}

Task<Status> PartitionMachine::pieces_end() {
  if (!reader_) co_return Error(Code::damaged, "empty snapshot");
  Status whole = reader_->finish();
  reader_.reset();
  if (whole.ok()) follow_epochs();
  co_return whole;
}

Task<void> PartitionMachine::stop() {
  co_await tasks_.stop();
  while (readers_ > 0) {
    WaitPoint wait_point(machines_.env_.loop());
    no_readers_ = &wait_point;
    co_await wait_point.wait_uncancellable();
    no_readers_ = nullptr;
  }
}

Task<Result<ByteVector>> PartitionMachine::value(PackedRecordPtr record) {
  if (!record->in_file()) co_return to_vector(record->value());
  CO_ASSIGN_OR_RETURN(ValueLocation location, decode<ValueLocation>(record->value()));
  co_return co_await value_at(location);
}

Task<Result<ByteVector>> PartitionMachine::value_at(ValueLocation location) {
  ++readers_;
  auto value = co_await values_.read(location);
  if (--readers_ == 0 && no_readers_) no_readers_->wake();
  co_return value;
}

PartitionMachineFactory::PartitionMachineFactory(Env& env, Options options)
    : env_(env),
      options_(options),
      open_(env, options.open_files_max, options.cipher),
      memory_gauge_(env.metrics().gauge("vortex_metadata_memory_bytes", "Memory used by metadata records")),
      retained_gauge_(env.metrics().gauge("vortex_metadata_retained_bytes",
                                          "Memory used by changed metadata records that snapshots need")) {
  env.metrics()
      .gauge("vortex_metadata_memory_limit_bytes", "Memory limit for metadata records")
      .set(options.memory_max);
}

std::unique_ptr<groups::StateMachine> PartitionMachineFactory::make(groups::GroupId group, std::string directory) {
  return std::make_unique<PartitionMachine>(*this, group, std::move(directory));
}

}  // namespace vnetfs::dht

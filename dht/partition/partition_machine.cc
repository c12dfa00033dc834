#include "dht/partition/partition_machine.h"

#include "base/log.h"
#include "base/yield.h"
#include "dht/partition/frozen_partition.h"

namespace vnetfs::dht {

namespace {
// Records removed at once, before other tasks run.
constexpr std::size_t kCleanedUpAtOnce = 256;
}  // namespace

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
  machines_.kept_gauge_.set(machines_.kept_memory_);
}

void PartitionMachine::account() {
  const std::size_t now = state_.footprint();
  machines_.memory_ += now - memory_;
  machines_.memory_gauge_.set(machines_.memory_);
  memory_ = now;
  if (!state_.epochs().used()) return;
  const std::size_t kept = state_.epochs().footprint();
  machines_.kept_memory_ += kept - kept_memory_;
  machines_.kept_gauge_.set(machines_.kept_memory_);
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

ByteVector PartitionMachine::apply(groups::Index index, ByteView command) {
  auto decoded = decode_command(command);
  if (!decoded.ok()) {
    // Commands are validated before they are proposed. Skipping an invalid one could make the replicas diverge.
    machines_.env_.fail_stop("partition " + std::to_string(state_.number()) + ", entry " + std::to_string(index) +
                             ": " + decoded.error().to_string());
    return ByteVector();
  }
  Applied applied = state_.apply(index, std::move(*decoded));
  account();
  if (state_.epochs().used()) follow_epochs();
  ApplyResult answer;
  answer.outcome = std::move(applied.outcome);
  if (applied.found) {
    Record& found = answer.outcome.found.emplace();
    found.key = applied.found->key().copy();
    found.version = applied.found->version();
    found.value = to_vector(applied.found->value());
    answer.found_in_file = applied.found->in_file();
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
      open_(env, options.open_files_max),
      memory_gauge_(env.metrics().gauge("vortex_metadata_memory_bytes", "Memory used by metadata records")),
      kept_gauge_(env.metrics().gauge("vortex_metadata_kept_bytes",
                                      "Memory used by changed metadata records that snapshots need")) {
  env.metrics()
      .gauge("vortex_metadata_memory_limit_bytes", "Memory limit for metadata records")
      .set(options.memory_max);
}

std::unique_ptr<groups::StateMachine> PartitionMachineFactory::make(groups::GroupId group, std::string directory) {
  return std::make_unique<PartitionMachine>(*this, group, std::move(directory));
}

}  // namespace vnetfs::dht

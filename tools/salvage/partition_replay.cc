#include "tools/salvage/partition_replay.h"

#include <filesystem>

#include "dht/partition/state_stream.h"
#include "wal/checkpoint.h"

namespace vnetfs::salvage {
namespace {

// Items of docs/formats/partition-state.md.
constexpr std::uint8_t kRecordItem = 2, kRecordInFileItem = 3, kEndItem = 4, kNextMapItem = 6;
constexpr std::size_t kItemHeadBytes = 5;
// Bytes that are no items do not look like so many of them in a row.
constexpr std::size_t kItemsConvincing = 3;

// The content of intact blocks that follow each other.
struct Run {
  ByteVector bytes;
  bool last = false;  // it ends with the last block
};

struct Chain {
  std::vector<dht::PackedRecordPtr> records;
  bool ended = false;  // no present records follow
};

dht::PackedRecordPtr record_in(ByteView content, bool in_file) {
  Decoder decoder(content);
  Id partition_key;
  dht::Version version = 0;
  std::uint16_t name_size = 0;
  decoder(partition_key, version, name_size);
  const ByteView name = decoder.take(name_size), value = decoder.take(decoder.left());
  const bool valid = decoder.ok() && version != 0 && name.size() <= dht::kRecordNameMax &&
                     value.size() <= kRecordValueMax && (!in_file || decode<dht::ValueLocation>(value).ok());
  return valid ? dht::PackedRecord::make(dht::KeyView(partition_key, name), version, value, in_file)
               : dht::PackedRecordPtr();
}

// The records, if the bytes are items in order of their keys up to the end. The last one may be incomplete.
std::optional<Chain> chain_at(ByteView bytes, bool last) {
  Chain chain;
  while (bytes.size() >= kItemHeadBytes) {
    const std::size_t size = load_le<std::uint32_t>(bytes.data());
    const std::uint8_t kind = bytes[4];
    bytes = bytes.subspan(kItemHeadBytes);
    const bool at_end = kind == kEndItem && last && size == sizeof(std::uint64_t) && bytes.size() == size;
    chain.ended = at_end || (kind == kNextMapItem && size == sizeof(std::uint32_t) && !chain.records.empty());
    if (chain.ended) return chain;
    if ((kind != kRecordItem && kind != kRecordInFileItem) || size > 2 * kRecordValueMax) return std::nullopt;
    if (size > bytes.size()) break;
    dht::PackedRecordPtr record = record_in(bytes.first(size), kind == kRecordInFileItem);
    if (!record || (!chain.records.empty() && compare(record->key(), chain.records.back()->key()) <= 0))
      return std::nullopt;
    chain.records.push_back(std::move(record));
    bytes = bytes.subspan(size);
  }
  if (chain.records.size() < kItemsConvincing) return std::nullopt;
  return chain;
}

// Adds the records of the runs behind the first damaged block.
void add_later_runs(const std::vector<Run>& runs, CheckpointRemains& remains) {
  std::optional<dht::Key> last;
  remains.state.records().visit(dht::Key(), [&last](const dht::PackedRecord& record) {
    last = record.key().copy();
    return true;
  });
  for (const Run& run : runs) {
    std::optional<Chain> chain;
    for (std::size_t at = 0; !chain && at < run.bytes.size(); ++at)
      chain = chain_at(ByteView(run.bytes).subspan(at), run.last);
    if (!chain || chain->records.empty()) continue;
    // The keys begin anew: these are earlier records, which are kept for an epoch.
    if (last && compare(chain->records.front()->key(), *last) <= 0) break;
    remains.lost.push_back(KeyRange{last, chain->records.front()->key().copy()});
    for (const dht::PackedRecordPtr& record : chain->records)
      remains.state.restore_record(record->key(), record->version(), record->value(), record->in_file());
    if (chain->ended) return;
    last = chain->records.back()->key().copy();
  }
  remains.lost.push_back(KeyRange{last, std::nullopt});
}

std::vector<KeyRange> intersection(const std::vector<KeyRange>& a, const std::vector<KeyRange>& b) {
  std::vector<KeyRange> both;
  for (const KeyRange& one : a) {
    for (const KeyRange& other : b) {
      KeyRange range{std::max(one.after, other.after), one.before};
      if (!range.before || (other.before && *other.before < *range.before)) range.before = other.before;
      if (!range.after || !range.before || *range.after < *range.before) both.push_back(std::move(range));
    }
  }
  return both;
}

}  // namespace

Result<CheckpointRemains> read_checkpoint(const std::string& path, dht::PartitionNumber number, DamageList& damage,
                                          const Cipher* cipher) {
  std::error_code unknown;
  std::uint64_t blocks = std::filesystem::file_size(path, unknown) / wal::kCheckpointBlock;
  if (unknown) blocks = 0;
  CheckpointRemains remains(number);
  dht::StateReader reader(remains.state);
  std::vector<Run> runs;  // behind the first damaged block
  for (std::uint64_t at = 0; at < blocks; ++at) {
    const Buffer bytes = read_range(path, at * wal::kCheckpointBlock, wal::kCheckpointBlock);
    const std::optional<wal::CheckpointBlock> block = wal::decode_checkpoint_block(bytes, at, cipher);
    if (block && block->label != dht::kStateFormat && block->label != dht::kStateFormatWithEpochs)
      return Error(Code::unsupported_version, path + " was written by a newer version of this program");
    if (!block || (runs.empty() && !reader.feed(block->payload, kRecordValueMax).ok())) {
      damage.add(Damage{path, at * wal::kCheckpointBlock, "a block of the checkpoint is damaged"});
      runs.emplace_back();
    } else if (!runs.empty()) {
      runs.back().bytes.insert(runs.back().bytes.end(), block->payload.begin(), block->payload.end());
      runs.back().last = block->last;
    }
  }
  if (reader.finish().ok()) return remains;
  if (runs.empty()) damage.add(Damage{path, blocks * wal::kCheckpointBlock, "the checkpoint is truncated"});
  // The tables precede the present records, and these precede the records of epochs.
  remains.has_tables = remains.state.records().size() > 0;
  if (!remains.has_tables) remains.state = dht::Partition(number);
  for (const dht::SnapshotEpochs::RetainedEpoch& kept : remains.state.epochs().retained())
    if (kept.changed.size() > 0) return remains;
  add_later_runs(runs, remains);
  return remains;
}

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

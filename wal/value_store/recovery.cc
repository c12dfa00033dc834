
#include "wal/value_store/recovery.h"

#include <algorithm>
#include <array>
#include <limits>
#include <set>

#include "base/log.h"
#include "wal/files.h"

namespace vnetfs::wal::values {

namespace {
constexpr std::size_t kRewriteBytes = kMiB;

// Collects adjacent records to be rewritten at their positions.
class Run {
 public:
  // Writes the collected bytes, unless the item is adjacent to them and fits.
  Task<Status> make_space(File& file, const ScanItem& item) {
    if (item.offset != begin_ + bytes_.size() || bytes_.size() + item.length > kRewriteBytes) {
      CO_RETURN_IF_ERROR(co_await write(file));
      begin_ = item.offset;
    }
    co_return Status();
  }
  // Adds zeros, to be filled by the caller.
  MutableBytes add(std::size_t size) {
    bytes_.resize(bytes_.size() + size);
    return MutableBytes(bytes_).last(size);
  }
  Task<Status> write(File& file) {
    if (bytes_.empty()) co_return Status();
    const ByteView piece(bytes_);
    CO_RETURN_IF_ERROR(co_await file.write_at(begin_, std::span(&piece, 1)));
    bytes_.clear();
    co_return Status();
  }

 private:
  ByteVector bytes_;
  std::uint64_t begin_ = 0;
};
}  // namespace

Task<Result<OpenReport>> Recovery::run() {
  CO_RETURN_IF_ERROR(co_await read_directory());
  CO_RETURN_IF_ERROR(co_await read_store_file());
  // Nothing is changed before the key is known to be right.
  for (const std::string& path : leftovers_) {
    Status removed = co_await core_.env.disk().remove(path);
    if (removed.is(Code::cancelled)) co_return Code::cancelled;
  }
  CO_RETURN_IF_ERROR(co_await load_index());
  open_segments();
  std::uint64_t records = 0;
  for (auto& segment : core_.catalog.segments()) {
    CO_ASSIGN_OR_RETURN(std::uint64_t more, co_await measure_tail(segment));
    records += more;
  }
  CO_RETURN_IF_ERROR(co_await read_tails(records));
  CO_RETURN_IF_ERROR(co_await raise_epoch());
  CO_RETURN_IF_ERROR(co_await make_durable());
  CO_RETURN_IF_ERROR(co_await drop_empty_segments());
  if (report_.index_number != 0) co_await core_.drop_indexes_before(report_.index_number);
  co_return std::move(report_);
}

void Recovery::note(std::vector<Damage>& list, std::uint32_t segment, std::uint64_t offset, std::uint64_t length,
                    std::optional<Id> id, std::string what) {
  const bool torn = &list == &report_.torn;
  if (list.size() < kDamagesNamedMax)
    list.push_back(
        {.id = id, .segment = segment, .offset = offset, .length = length, .what = std::move(what), .torn = torn});
}

Task<Status> Recovery::read_directory() {
  Disk& disk = core_.env.disk();
  CO_ASSIGN_OR_RETURN(auto listing, co_await disk.list(core_.directory));
  for (const DirectoryEntry& entry : listing) {
    if (entry.directory) continue;
    if (auto number = parse_segment_name(entry.name)) {
      if (*number == std::numeric_limits<std::uint32_t>::max())
        co_return Error(Code::damaged, entry.name + " is not a valid segment file name");
      segment_numbers_.push_back(*number);
      sizes_[*number] = entry.size;
    } else if (auto index = parse_index_name(entry.name)) {
      index_numbers_.push_back(*index);
    } else if (entry.name == "STORE") {
      store_file_found_ = true;
    } else if (entry.name.ends_with(".tmp") || entry.name.ends_with(".new")) {
      leftovers_.push_back(core_.path(entry.name));
    }
  }
  auto quarantined = co_await disk.list(core_.path("quarantine"));
  if (quarantined.ok())
    for (const DirectoryEntry& entry : *quarantined) core_.quarantine_bytes += entry.size;
  if (quarantined.is(Code::cancelled)) co_return Code::cancelled;
  co_return Status();
}

Task<Status> Recovery::read_store_file() {
  if (store_file_found_) {
    Result<StoreFile> file = Code::damaged;
    for (int attempt = 0; attempt < 2; ++attempt) {
      auto bytes = co_await read_file(core_.env.disk(), core_.path("STORE"), kStoreFileBytes * 2);
      if (!bytes.ok() && !bytes.is(Code::io_error)) co_return std::move(bytes).error();
      if (!bytes.ok()) continue;
      file = decode_store_file(*bytes);
      if (file.ok() && !file->slot_damaged) break;
    }
    if (file.ok()) {
      core_.store = file->store;
      epoch_seen_ = file->epoch;
      epoch_doubtful_ = file->slot_damaged;
      core_.next_segment = std::max(core_.next_segment, file->next_segment);
      epoch_slot_ = 1 - file->slot;
      co_return check_key_id(file->key_id, core_.options.cipher, core_.directory);
    }
    if (!file.is(Code::damaged)) co_return std::move(file).error();
    core_.env.log().error(core_.options.name, "the STORE file is damaged and will be rewritten",
                          Field("directory", core_.directory));
    store_file_found_ = false;
  }
  co_return co_await find_store_id();
}

namespace {
// Reads only the store id from an index checkpoint.
class HeadOnly final : public CheckpointVisitor {
 public:
  Status head(const CheckpointHead& it) override {
    store = it.store;
    return Error(Code::cancelled, "the rest is not needed");
  }
  std::optional<StoreId> store;
};
}  // namespace

// The segments and index checkpoints contain the store id, too.
Task<Status> Recovery::find_store_id() {
  for (std::uint32_t number : segment_numbers_) {
    CO_ASSIGN_OR_RETURN(auto file, co_await open_read_only(core_.env.disk(), core_.path(segment_name(number))));
    ByteVector bytes(kSegmentHeaderBytes);
    auto got = co_await file->read_at(0, MutableBytes(bytes));
    if (!got.ok() && !got.is(Code::io_error)) co_return std::move(got).error();
    auto header = decode_segment_header(ByteView(bytes).first(got.ok() ? *got : 0));
    if (header.is(Code::unsupported_version)) co_return std::move(header).error();
    if (!header.ok()) continue;
    core_.store = header->store;
    co_return check_key_id(header->key_id, core_.options.cipher, core_.directory);
  }
  for (std::uint32_t number : index_numbers_) {
    CO_ASSIGN_OR_RETURN(auto file, co_await open_read_only(core_.env.disk(), core_.path(index_name(number))));
    HeadOnly visitor;
    Status read = co_await read_checkpoint(*file, visitor, core_.options.cipher);
    if (read.is(Code::unsupported_version) || read.is(Code::bad_config)) co_return read;
    if (!visitor.store) continue;
    core_.store = *visitor.store;
    co_return Status();
  }
  // With a new id no existing file would be readable, and all data would be lost.
  if (!segment_numbers_.empty() || !index_numbers_.empty())
    co_return Error(
        Code::damaged,
        core_.directory + ": the STORE file is missing or damaged, and no other file contains the store id");
  report_.created = true;
  core_.env.random().fill(core_.store);
  co_return Status();
}

// --- loading the newest valid index checkpoint ---

Status Recovery::head(const CheckpointHead& head) {
  if (head.store != core_.store) return Error(Code::damaged, "the index checkpoint belongs to another store");
  core_.next_segment = std::max(core_.next_segment, head.next_segment);
  epoch_seen_ = std::max(epoch_seen_, head.epoch);
  return Status();
}

Status Recovery::segment(const CheckpointSegment& described) {
  if (described.end > kSegmentBytesMax || !number_of_.emplace(described.ordinal, described.number).second ||
      !described_.emplace(described.number, described).second)
    return Error(Code::damaged, "index checkpoint: invalid segment");
  auto segment = core_.catalog.add_segment(described.number);
  core_.catalog.grow(*segment, described.end);
  segment->epoch = described.epoch;
  segment->gaps = described.gaps;
  segment->pinned = described.pinned();
  segment->retries_gaps = !described.gaps.empty();
  segment->copied_from = std::set<std::uint32_t>(described.copied_from.begin(), described.copied_from.end());
  return Status();
}

Status Recovery::entries(std::span<const ValueIndex::Entry> entries) {
  // Grow the shards once for all of these entries.
  std::array<std::uint32_t, ValueIndex::kShards> coming{};
  for (const ValueIndex::Entry& entry : entries) ++coming[entry.id.bytes[0]];
  for (std::size_t shard = 0; shard < coming.size(); ++shard)
    if (coming[shard] > 1) core_.catalog.index().reserve_more(shard, coming[shard]);
  std::shared_ptr<Segment> segment;  // of the last entry: adjacent entries are often in the same segment
  std::uint32_t ordinal = 0;
  for (const ValueIndex::Entry& entry : entries) {
    Location location = Location::from_bits(entry.location);
    if (location.length_hint() > kLengthHintMax)
      return Error(Code::damaged, "index checkpoint: invalid length of a value");
    if (location.ordinal() != ordinal || !segment) {
      ordinal = location.ordinal();
      auto number = number_of_.find(ordinal);
      segment = number == number_of_.end() ? nullptr : core_.catalog.find_segment(number->second);
    }
    if (!segment) {
      if (index_read_ || ordinal == 0)
        return Error(Code::damaged, "index checkpoint: an entry refers to an unknown segment");
      deferred_entries_.push_back(entry);
      continue;
    }
    location = Location(segment->ordinal, location.offset(), location.length_hint());
    if (location.offset() >= segment->end) {
      unresolved_.push_back(
          {entry.id, RecordPosition{segment->number, location.offset()}, core_.catalog.record_bytes(location)});
      std::uint64_t& durable = tails_[segment->number].durable;
      durable = std::max(durable, location.offset() + kRecordAlignment);  // in a checkpoint, so it was synced
    } else {
      core_.catalog.set_location(entry.id, location);
    }
  }
  return Status();
}

Status Recovery::touch(const CheckpointTouch& touch) {
  auto number = number_of_.find(touch.ordinal);
  Location value = Location::from_bits(touch.location);
  auto value_number = number_of_.find(value.ordinal());
  if (index_read_ && number == number_of_.end())
    return Error(Code::damaged, "index checkpoint: a touch is in an unknown segment");
  if (number == number_of_.end() || value_number == number_of_.end()) {
    if (index_read_) return Error(Code::damaged, "index checkpoint: a touch refers to an unknown segment");
    deferred_touches_.push_back(touch);
    return Status();
  }
  auto segment = core_.catalog.find_segment(number->second);
  if (core_.catalog.find(touch.id)) {
    core_.catalog.set_touch(touch.id, touch.number, *segment);
    return Status();
  }
  // Its value is in a segment tail, which is read later.
  const RecordPosition position{value_number->second, value.offset()};
  tail_[touch.id].touches.push_back({touch.number, position, segment->ordinal});
  return Status();
}

void Recovery::forget_index() {
  core_.catalog.clear();
  tails_.clear();
  deferred_entries_.clear();
  deferred_touches_.clear();
  described_.clear();
  number_of_.clear();
  unresolved_.clear();
  tail_.clear();
}

// Entries and touches that came before the description of their segment.
Status Recovery::apply_deferred_items() {
  index_read_ = true;
  auto entries_left = std::exchange(deferred_entries_, {});
  RETURN_IF_ERROR(entries(entries_left));
  for (const CheckpointTouch& item : std::exchange(deferred_touches_, {})) RETURN_IF_ERROR(touch(item));
  return Status();
}

Task<Status> Recovery::load_index() {
  std::sort(index_numbers_.rbegin(), index_numbers_.rend());
  for (std::uint32_t number : index_numbers_) {
    const std::string path = core_.path(index_name(number));
    CO_ASSIGN_OR_RETURN(auto file, co_await open_read_only(core_.env.disk(), path));
    Status read;
    for (int attempt = 0; attempt < 2; ++attempt) {
      index_read_ = false;
      read = co_await read_checkpoint(*file, *this, core_.options.cipher);
      if (read.ok()) read = apply_deferred_items();
      if (!maybe_damaged(read)) break;
      forget_index();
    }
    // Numbers are never reused, not even those of damaged checkpoints.
    core_.index_number = std::max(core_.index_number, number);
    core_.indexes = index_numbers_;
    if (read.ok()) {
      report_.index_number = number;
      core_.space.set_index_bytes(core_.catalog.checkpoint_bytes());
      co_return Status();
    }
    if (!maybe_damaged(read)) co_return read;
    core_.env.log().error(core_.options.name,
                          "the index checkpoint is damaged; trying an older one or reading all segments",
                          Field("path", path), Field("error", read.error()));
    report_.index_damaged = true;
    report_.damaged.push_back({.what = index_name(number) + ": " + std::string(read.error().message())});
  }
  co_return Status();
}

// --- making recovered data durable ---

Task<Status> Recovery::raise_epoch() {
  StoreCore& core = core_;
  const std::uint64_t epoch = core.options.epoch != 0 ? core.options.epoch : epoch_seen_ + (epoch_doubtful_ ? 2 : 1);
  if (epoch <= epoch_seen_)
    co_return Error(Code::bad_config, "the value store was already opened in epoch " + std::to_string(epoch_seen_) +
                                          "; the epoch must be higher, not " + std::to_string(epoch));
  if (epoch > CopyNumber::kEpochMax) co_return Error(Code::bad_config, "the epoch exceeds its maximum");
  core.epoch = epoch;
  const std::string path = core.path("STORE");
  if (!store_file_found_) {
    // The directory and its parents may be new.
    CO_RETURN_IF_ERROR(co_await sync_parents(core.env.disk(), core.directory));
    StoreFile file{.store = core.store,
                   .epoch = epoch,
                   .next_segment = core.next_segment,
                   .key_id = key_id_of(core.options.cipher)};
    co_return co_await replace_file(core.env.disk(), path, encode_store_file(file));
  }
  // Written in place, so that it works on a full disk. The other slot keeps the previous epoch in case of a torn write.
  CO_ASSIGN_OR_RETURN(auto file, co_await core.env.disk().open(path, OpenOptions()));
  ByteVector sector = encode_epoch_slot(epoch, core.next_segment);
  const ByteView piece(sector);
  const std::uint64_t offset = kStoreSectorBytes * static_cast<std::size_t>(1 + epoch_slot_);
  co_return co_await file->write_durable(offset, std::span(&piece, 1));
}

// The last process may not have synced its data.
Task<Status> Recovery::make_durable() {
  for (auto& segment : core_.catalog.segments()) {
    if (segment->sealed) continue;
    CO_ASSIGN_OR_RETURN(std::shared_ptr<File> file, co_await core_.files.open(segment));
    co_await file->preallocate(0);
    if (segment->end > kSegmentHeaderBytes) {
      CO_RETURN_IF_ERROR(co_await rewrite_tail(segment, file));
      Status synced = co_await file->sync();
      if (!synced.ok()) {
        core_.fail(synced.error());
        co_return synced;
      }
    }
    segment->sealed = true;
    segment->durable = segment->end;
  }
  if (segment_numbers_.empty()) co_return Status();
  co_return co_await core_.sync_directory();
}

// After a failed sync the kernel considers the unsynced pages clean and never writes them. So every record that may not
// be durable is written again, if its checksums match: a transient read error must not reach the disk.
Task<Status> Recovery::rewrite_tail(std::shared_ptr<Segment> segment, std::shared_ptr<File> file) {
  const TailRange& range = tails_[segment->number];
  if (range.begin <= kSegmentHeaderBytes && range.durable == 0)
    CO_RETURN_IF_ERROR(co_await rewrite_header(*segment, *file));
  if (range.undurable_from == 0) co_return Status();
  SegmentScanner scanner(*file, segment->checksum_seed, range.undurable_from, segment->end, SegmentScanner::kWindow,
                         core_.options.cipher);
  Run run;
  for (ScanItem item;;) {
    CO_ASSIGN_OR_RETURN(bool more, co_await scanner.next(item));
    if (!more) break;
    if (!item.record || item.truncated) continue;
    CO_RETURN_IF_ERROR(co_await run.make_space(*file, item));
    if (item.record->kind != RecordKind::value) {
      // With the single-bit error corrected.
      encode_record(*item.record, std::span<const std::uint64_t>(), segment->checksum_seed, run.add(kRecordHeaderBytes),
                    core_.options.cipher);
      continue;
    }
    if (item.repaired) continue;
    CO_ASSIGN_OR_RETURN(std::optional<ByteView> bytes, co_await scanner.intact_value(item));
    if (!bytes) continue;
    const std::size_t size = item.record->prefix_bytes() + item.record->length;
    std::memcpy(run.add(static_cast<std::size_t>(item.length)).data(), bytes->data(), size);
  }
  co_return co_await run.write(*file);
}

Task<Status> Recovery::rewrite_header(Segment& segment, File& file) {
  CO_ASSIGN_OR_RETURN(std::optional<SegmentHeader> header, co_await read_segment_header(file, segment.end));
  if (!header) co_return Status();
  ByteVector bytes = encode_segment_header(*header);
  const ByteView piece(bytes);
  co_return co_await file.write_at(0, std::span(&piece, 1));
}

// Deletes files that a crash left without any record.
Task<Status> Recovery::drop_empty_segments() {
  for (auto& segment : core_.catalog.segments()) {
    const TailRange& range = tails_[segment->number];
    if (segment->end > kSegmentHeaderBytes || range.durable != 0 || sizes_[segment->number] > kSegmentHeaderBytes)
      continue;
    core_.files.close(*segment);
    Status removed = co_await core_.env.disk().remove(segment->path);
    if (removed.is(Code::cancelled)) co_return removed;
    if (removed.ok()) core_.catalog.remove_segment(segment->number);
  }
  co_return Status();
}

Task<Result<OpenReport>> recover(StoreCore& core) {
  Recovery recovery(core);
  co_return co_await recovery.run();
}

}  // namespace vnetfs::wal::values

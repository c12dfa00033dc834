// Recovery reads the segment tails, which the index checkpoint does not cover.
#include <algorithm>
#include <array>
#include <set>
#include <unordered_set>

#include "wal/value_store/recovery.h"

namespace vnetfs::wal::values {

namespace {
// Passes are selected by the first two bytes of an id.
constexpr std::uint64_t kPassesMax = 64 * kKiB;

RecordPosition old_position(const RecordHeader& header) {
  return {header.old_segment, std::uint64_t(header.old_offset) * kRecordAlignment};
}

void add_gap(Segment& segment, const ScanItem& item, bool damaged) {
  const Gap gap{item.offset, item.length};
  if (std::ranges::count(segment.gaps, gap) == 0) segment.gaps.push_back(gap);
  segment.pinned = segment.pinned || damaged;
  // What looks like a torn write may be a record that was synced just before the crash, and was read wrongly.
  segment.retries_gaps = segment.retries_gaps || damaged || !item.record;
}
}  // namespace

void Recovery::open_segments() {
  for (auto& [number, described] : described_)
    for (const CheckpointTombstones& entry : described.tombstones)
      core_.catalog.keep_tombstones(*core_.catalog.find_segment(number), entry.first_holder, entry.second_holder,
                                    entry.records);
  for (std::uint32_t number : segment_numbers_) {
    auto segment = core_.catalog.find_segment(number);
    if (!segment) segment = core_.catalog.add_segment(number);
    segment->path = core_.path(segment_name(number));
    segment->checksum_seed = segment_checksum_seed(core_.store, number);
    core_.next_segment = std::max(core_.next_segment, number + 1);
  }
  // Values whose file is missing or too short are lost, unless a tail has another copy.
  std::vector<Id> gone;
  core_.catalog.index().for_each([&](const ValueIndex::Entry& entry) {
    Location location = Location::from_bits(entry.location);
    const std::uint32_t number = core_.catalog.at(location.ordinal())->number;
    auto size = sizes_.find(number);
    if (size != sizes_.end() && location.offset() + kRecordHeaderBytes <= size->second) return;
    const RecordPosition position{number, location.offset()};
    unresolved_.push_back(
        {.id = entry.id, .position = position, .length = core_.catalog.record_bytes(location), .file_gone = true});
    gone.push_back(entry.id);
  });
  for (const Id& id : gone) core_.catalog.forget(id);
  for (UnresolvedEntry& unresolved : unresolved_) {
    auto segment = core_.catalog.find_segment(unresolved.position.segment);
    unresolved.file_gone = unresolved.file_gone || segment->path.empty();
  }
  relocate_missing_touches();
  // Missing files without live values were reclaimed after the checkpoint.
  for (auto& segment : core_.catalog.segments())
    if (segment->path.empty()) core_.catalog.remove_segment(segment->number);
}

// The index checkpoint has the copy numbers of touches whose files are missing. They are kept as if the touch records
// were in the segments of their values.
void Recovery::relocate_missing_touches() {
  std::set<std::uint32_t> missing;
  for (auto& [id, state] : tail_) {
    auto lost = [&](TailState::TouchSeen& touch) {
      const Segment& segment = *core_.catalog.at(touch.ordinal);
      if (!segment.path.empty()) return false;
      missing.insert(segment.number);
      auto home = core_.catalog.find_segment(touch.value.segment);
      if (!home || home->path.empty()) return true;
      touch.ordinal = home->ordinal;
      return false;
    };
    std::erase_if(state.touches, lost);
  }
  std::vector<std::pair<Id, std::uint64_t>> missing_touches;
  for (const auto& [id, touch] : core_.catalog.touches()) {
    const Segment& segment = *core_.catalog.at(touch.ordinal);
    if (!segment.path.empty()) continue;
    missing.insert(segment.number);
    missing_touches.emplace_back(id, touch.number);
  }
  for (const auto& [id, number] : missing_touches) {
    auto home = core_.catalog.at(core_.catalog.find(id).ordinal());
    core_.catalog.set_touch(id, number, *home);
  }
  for (std::uint32_t number : missing) note(report_.damaged, number, 0, 0, std::nullopt, "the segment file is missing");
}

Task<Result<std::uint64_t>> Recovery::find_durable_end(std::shared_ptr<Segment> segment, std::shared_ptr<File> file) {
  TailRange& range = tails_[segment->number];
  SegmentScanner scanner(*file, segment->checksum_seed, range.begin, sizes_[segment->number], SegmentScanner::kWindow,
                         core_.options.cipher);
  ScanItem item;
  std::uint64_t records = 0;
  for (;;) {
    CO_ASSIGN_OR_RETURN(bool more, co_await scanner.next(item));
    if (!more) break;
    ++records;
    if (item.record) range.durable = std::max(range.durable, std::uint64_t(item.record->durable_to) * kRecordAlignment);
  }
  report_.bytes_read += scanner.bytes_read();
  co_return records;
}

Task<Result<std::optional<SegmentHeader>>> read_segment_header(File& file, std::uint64_t size) {
  WindowReader reader(file, size, kSegmentHeaderBytes);
  for (int attempt = 0; attempt < kReads; ++attempt) {
    CO_ASSIGN_OR_RETURN(ByteView bytes, co_await reader.at(0, kSegmentHeaderBytes));
    auto header = decode_segment_header(bytes);
    if (header.is(Code::unsupported_version)) co_return std::move(header).error();
    if (header.ok()) co_return std::optional<SegmentHeader>(*header);
    reader.discard();
  }
  co_return std::optional<SegmentHeader>();
}

Task<Result<std::uint64_t>> Recovery::measure_tail(std::shared_ptr<Segment> segment) {
  const std::uint64_t size = sizes_[segment->number];
  auto described = described_.find(segment->number);
  // Sealed segments were read completely before; anything behind their end is an interrupted write.
  if (described != described_.end() && described->second.sealed()) {
    segment->sealed = true;
    segment->durable = segment->end;
    if (size < segment->end)
      note(report_.damaged, segment->number, size, segment->end - size, std::nullopt, "the segment file is too short");
    co_return 0;
  }
  CO_ASSIGN_OR_RETURN(std::shared_ptr<File> file, co_await core_.files.open(segment));
  TailRange& range = tails_[segment->number];
  range.begin = segment->end;
  bool header_damaged = false;
  if (segment->end == 0) {
    CO_ASSIGN_OR_RETURN(std::optional<SegmentHeader> header, co_await read_segment_header(*file, size));
    if (header && (header->store != core_.store || header->number != segment->number))
      co_return Error(Code::damaged, segment->path + " belongs to another store, or was renamed");
    if (header) segment->epoch = header->epoch;
    range.begin = kSegmentHeaderBytes;
    header_damaged = !header;
  }
  epoch_seen_ = std::max(epoch_seen_, segment->epoch);
  CO_ASSIGN_OR_RETURN(std::uint64_t records, co_await find_durable_end(segment, file));
  if (header_damaged && range.durable > 0)
    note(report_.damaged, segment->number, 0, kSegmentHeaderBytes, std::nullopt, "segment header damaged");
  co_return records;
}

// If there are more records than may be held in memory, the tails are read several times, each time for a part of the
// ids.
Task<Status> Recovery::read_tails(std::uint64_t records) {
  const std::uint64_t held = std::max<std::size_t>(core_.options.open_records_max, 1);
  passes_ = static_cast<std::uint32_t>(std::min<std::uint64_t>((records + held - 1) / held, kPassesMax));
  passes_ = std::max(passes_, 1u);
  const auto segments = core_.catalog.segments();
  for (pass_ = 0; pass_ < passes_; ++pass_) {
    tail_.reserve(tail_.size() + static_cast<std::size_t>(records / passes_));
    for (auto& segment : segments) CO_RETURN_IF_ERROR(co_await read_tail(segment));
    report_lost_entries();
    reserve_for_tail();
    CO_RETURN_IF_ERROR(co_await merge_pass());
  }
  list_doubtful();
  co_return Status();
}

bool Recovery::in_pass(const Id& id) const {
  return (std::uint32_t(id.bytes[0]) << 8 | id.bytes[1]) * std::uint64_t(passes_) / kPassesMax == pass_;
}

Task<Status> Recovery::read_tail(std::shared_ptr<Segment> segment) {
  if (segment->sealed) co_return Status();
  CO_ASSIGN_OR_RETURN(std::shared_ptr<File> file, co_await core_.files.open(segment));
  TailRange& range = tails_[segment->number];
  SegmentScanner scanner(*file, segment->checksum_seed, range.begin, sizes_[segment->number], SegmentScanner::kWindow,
                         core_.options.cipher);
  std::uint64_t end = segment->end;
  for (ScanItem item;;) {
    CO_ASSIGN_OR_RETURN(bool more, co_await scanner.next(item));
    if (!more) break;
    if (item.record) {
      CO_RETURN_IF_ERROR(co_await take_record(*segment, scanner, item));
      end = item.offset + item.length;
      if (end > range.durable && range.undurable_from == 0) range.undurable_from = item.offset;
    } else if (pass_ == 0) {
      take_gap(*segment, item);
      end = item.offset + item.length;
    } else {
      // The first pass may have read it, but has taken only a part of the ids.
      add_gap(*segment, item, item.unreadable || item.offset < range.durable);
    }
  }
  report_.bytes_read += scanner.bytes_read();
  if (pass_ != 0) co_return Status();
  core_.catalog.grow(*segment, std::max(end, segment->end));
  co_return Status();
}

void Recovery::take_gap(Segment& segment, const ScanItem& item) {
  const bool damaged = item.unreadable || item.offset < tails_[segment.number].durable;
  note(damaged ? report_.damaged : report_.torn, segment.number, item.offset, item.length, std::nullopt,
       item.unreadable ? "disk read error" : "no readable records");
  add_gap(segment, item, damaged);
}

Task<Status> Recovery::take_record(Segment& segment, SegmentScanner& scanner, const ScanItem& item) {
  const RecordHeader& header = *item.record;
  if (pass_ == 0) {
    ++report_.records_read;
    if (item.repaired) ++report_.repaired;
    core_.tail_records++;
    core_.tail_bytes += item.length;
    // Never reuse an epoch that occurs in a record, even if the STORE file is outdated.
    epoch_seen_ = std::max(epoch_seen_, CopyNumber::unpack(header.number).epoch);
    if (header.erases()) core_.catalog.keep_tombstones(segment, header.old_segment, header.length);
  }
  if (!in_pass(header.id)) co_return Status();
  if (header.kind == RecordKind::value) co_return co_await take_value(segment, scanner, item);
  TailState& state = tail_[header.id];
  if (header.kind == RecordKind::touch) {
    state.touches.push_back({.number = header.number, .value = old_position(header), .ordinal = segment.ordinal});
  } else if (header.number >= state.erased_to) {
    state.erased_to = header.number;
    state.erased = old_position(header);
  }
  co_return Status();
}

Task<Status> Recovery::take_value(Segment& segment, SegmentScanner& scanner, const ScanItem& item) {
  const RecordHeader& header = *item.record;
  const bool synced = item.offset < tails_[segment.number].durable;
  bool intact = !item.truncated && (synced || !item.repaired), unreadable = item.unreadable;
  if (intact && !synced) {
    CO_ASSIGN_OR_RETURN(std::optional<ByteView> bytes, co_await scanner.intact_value(item));
    intact = bytes.has_value();
    unreadable = scanner.unreadable(item);
  }
  if (!intact) {
    note(synced || unreadable ? report_.damaged : report_.torn, segment.number, item.offset, item.length, header.id,
         unreadable ? "disk read error" : "the value does not match its checksum");
    if (synced || unreadable) {
      add_gap(segment, item, true);
    } else if (!item.truncated) {
      add_gap(segment, item, false);
      tail_[header.id].doubtful.push_back({header.number, Location(segment.ordinal, item.offset, header.length)});
    }
    co_return Status();
  }
  if (header.old_segment != 0 && header.old_segment != segment.number && core_.catalog.exists(header.old_segment))
    segment.copied_from.insert(header.old_segment);
  TailState::Value& value = tail_[header.id].values.emplace_back();
  value.number = header.number;
  value.location = Location(segment.ordinal, item.offset, header.length);
  value.old = old_position(header);
  // It enters the index and is then quarantined like any other damaged copy.
  if (item.repaired) report_.to_quarantine.emplace_back(header.id, value.location);
  co_return Status();
}

// Index entries whose records are in no tail: they were synced, and are lost.
void Recovery::report_lost_entries() {
  std::unordered_set<Id> told;
  for (const Damage& damage : report_.damaged)
    if (damage.id) told.insert(*damage.id);
  auto resolved = [&](const UnresolvedEntry& it) {
    if (!in_pass(it.id)) return false;
    auto state = tail_.find(it.id);
    if (state != tail_.end() && (!state->second.values.empty() || state->second.erased_to != 0)) return true;
    if (told.count(it.id) != 0) return true;
    note(report_.damaged, it.position.segment, it.position.offset, it.length, it.id,
         it.file_gone ? "the segment file is missing or too short" : "no readable records");
    return true;
  };
  std::erase_if(unresolved_, resolved);
}

Task<Result<std::optional<std::uint64_t>>> Recovery::number_at(Id id, Location location) {
  auto segment = core_.catalog.at(location.ordinal());
  auto header = co_await read_header(core_, segment, id, location);
  if (header.ok()) co_return std::optional<std::uint64_t>(header->number);
  if (!maybe_damaged(header)) co_return std::move(header).error();
  co_return std::optional<std::uint64_t>();
}

Task<Status> Recovery::merge_pass() {
  report_.records_held = std::max<std::uint64_t>(report_.records_held, tail_.size());
  for (auto at = tail_.begin(); at != tail_.end();) {
    // Touches from the index checkpoint are in the map before their pass.
    if (!in_pass(at->first)) {
      ++at;
      continue;
    }
    if (!merge_new(at->first, at->second)) CO_RETURN_IF_ERROR(co_await merge(at->first, at->second));
    keep_doubtful(at->first, at->second);
    at = tail_.erase(at);
  }
  co_return Status();
}

// Only the user of the store knows whether the value was acknowledged. So it is quarantined, unless it has another
// copy.
void Recovery::keep_doubtful(const Id& id, const TailState& state) {
  if (state.doubtful.empty() || core_.catalog.find(id)) return;
  const TailState::Value newest = std::ranges::max(state.doubtful, {}, &TailState::Value::number);
  if (newest.number <= state.erased_to) return;
  core_.catalog.set_location(id, newest.location);
  const RecordPosition position{core_.catalog.at(newest.location.ordinal())->number, newest.location.offset()};
  if (const TailState::TouchSeen* touch = state.touch_of(position))
    core_.catalog.set_touch(id, touch->number, *core_.catalog.at(touch->ordinal));
}

// Includes those that earlier starts have found.
void Recovery::list_doubtful() {
  const Catalog& catalog = core_.catalog;
  if (std::ranges::all_of(catalog.segments(), [](const auto& segment) { return segment->gaps.empty(); })) return;
  catalog.index().for_each([&](const ValueIndex::Entry& entry) {
    const Location location = Location::from_bits(entry.location);
    if (catalog.at(location.ordinal())->has_gap_at(location.offset()))
      report_.to_quarantine.emplace_back(entry.id, location);
  });
}

void Recovery::reserve_for_tail() {
  std::array<std::uint32_t, ValueIndex::kShards> coming{};
  for (auto& [id, state] : tail_)
    if (!state.values.empty()) ++coming[id.bytes[0]];
  for (std::size_t shard = 0; shard < coming.size(); ++shard)
    if (coming[shard] > 1) core_.catalog.index().reserve_more(shard, coming[shard]);
}

// Fast path for a value that was put once and has no other records. Returns false for all others.
bool Recovery::merge_new(const Id& id, const TailState& state) {
  if (state.values.size() != 1 || state.erased_to != 0 || !state.touches.empty() || core_.catalog.find(id))
    return false;
  core_.catalog.set_location(id, state.values.front().location);
  return true;
}

// A copy is live if its copy number, or that of its newest touch, is above all tombstones. The live copy with the
// highest number wins.
Task<Status> Recovery::merge(Id id, TailState state) {
  Catalog& catalog = core_.catalog;
  auto position_of = [&](Location location) {
    return RecordPosition{.segment = catalog.at(location.ordinal())->number, .offset = location.offset()};
  };
  auto touched_to = [&](const RecordPosition& position) {
    const TailState::TouchSeen* touch = state.touch_of(position);
    return touch ? touch->number : 0;
  };
  if (Location indexed = catalog.find(id); indexed && indexed.touched()) {
    const Touch& told = catalog.touches().at(id);
    state.touches.push_back({.number = told.number, .value = position_of(indexed), .ordinal = told.ordinal});
  }
  const TailState::Value* best = nullptr;
  std::uint64_t best_number = 0;
  for (const TailState::Value& value : state.values) {
    std::uint64_t number = std::max(value.number, touched_to(position_of(value.location)));
    if (best && number < best_number) continue;
    best = &value;
    best_number = number;
  }
  if (Location indexed = catalog.find(id)) {
    const RecordPosition position = position_of(indexed);
    std::uint64_t number = touched_to(position);
    const bool certainly_old =
        (best && best->old == position) || (state.erased == position && number <= state.erased_to);
    const bool asked = best || state.erased_to != 0;
    if (!certainly_old && asked) {
      CO_ASSIGN_OR_RETURN(std::optional<std::uint64_t> written, co_await number_at(id, indexed));
      if (!written && std::max(best_number, number) <= state.erased_to) {
        // Its copy number is unreadable, so the tombstone may or may not apply. The copy is damaged anyway and is
        // quarantined.
        report_.to_quarantine.emplace_back(id, indexed);
        co_return Status();
      }
      if (!written && number < best_number)
        note(report_.damaged, position.segment, position.offset, core_.catalog.record_bytes(indexed), std::nullopt,
             "the record header is damaged; another copy exists");
      number = std::max(number, written.value_or(0));
    }
    if (certainly_old || (asked && number <= state.erased_to)) {
      catalog.forget(id);
    } else if (number > best_number) {
      best = nullptr;
    }
  }
  catalog.drop_touch(id);
  if (best && best_number > state.erased_to) catalog.set_location(id, best->location);
  Location location = catalog.find(id);
  if (!location) co_return Status();
  const TailState::TouchSeen* touch = state.touch_of(position_of(location));
  if (touch && (!best || touch->number > best->number))
    catalog.set_touch(id, touch->number, *catalog.at(touch->ordinal));
  co_return Status();
}

}  // namespace vnetfs::wal::values

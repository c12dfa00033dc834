#include "base/log.h"
#include "wal/value_store/core.h"
#include "wal/value_store/options.h"
#include "wal/value_store/scanner.h"

namespace vnetfs::wal::values {

namespace {
// Maximum size of a file in the quarantine directory.
constexpr std::uint64_t kQuarantineFileBytes = 8 * kMiB;
constexpr std::string_view kReadError = "read error";

// Copies the bytes to a file in the quarantine directory. The file name tells where they were.
Task<Status> save_to_quarantine(StoreCore& core, std::shared_ptr<Segment> segment, std::uint64_t offset,
                                std::uint64_t length, std::string suffix) {
  const std::uint64_t bytes = std::min(length, segment->end - offset);
  if (core.quarantine_bytes + bytes > core.options.quarantine_bytes_max)
    co_return Error(Code::no_space, "the quarantine directory is full");
  CO_RETURN_IF_ERROR(co_await core.space.refresh());
  if (core.space.last().available < bytes + core.options.reserve_bytes / 2)
    co_return Error(Code::no_space, "not enough disk space for the quarantine");
  CO_ASSIGN_OR_RETURN(std::shared_ptr<File> file, co_await core.files.open(segment));
  WindowReader reader(*file, segment->end, static_cast<std::size_t>(bytes));
  CO_ASSIGN_OR_RETURN(ByteView found, co_await reader.at(offset, static_cast<std::size_t>(bytes)));
  ByteVector raw = to_vector(found.first(std::min(found.size(), static_cast<std::size_t>(bytes))));
  const std::string folder = core.path("quarantine");
  CO_RETURN_IF_ERROR(co_await core.env.disk().make_directories(folder));
  std::string name = segment_name(segment->number) + "-" + std::to_string(offset) + suffix;
  CO_RETURN_IF_ERROR(co_await replace_file(core.env.disk(), folder + "/" + name, std::move(raw)));
  core.quarantine_bytes += bytes;
  co_return Status();
}

// Reads another file of the store, bypassing the page cache if possible, to tell a bad sector from a failing disk.
Task<bool> disk_answers(StoreCore& core) {
  OpenOptions options;
  options.read_only = true;
  options.direct = true;
  auto file = co_await core.env.disk().open(core.path("STORE"), options);
  if (!file.ok()) co_return false;
  Buffer block = Buffer::allocate(Buffer::kAlignment);
  auto got = co_await (*file)->read_at(0, block.writable());
  co_return got.ok();
}
}  // namespace

Task<Status> quarantine(StoreCore& core, Id id, Location location, std::string what) {
  auto segment = core.catalog.at(location.ordinal());
  auto before = core.unrecorded.find(id);
  const bool reported = before != core.unrecorded.end() && before->second.location.same_record(location);
  bool kept = reported && before->second.kept;
  if (!kept) {
    Status saved = co_await save_to_quarantine(core, segment, location.offset(), core.catalog.record_bytes(location),
                                               "-" + stored_id(id, core.options.cipher).hex());
    kept = saved.ok();
  }
  // If the bytes could not be saved, their segment is kept.
  if (!kept) segment->pinned = segment->quarantine_failed = true;
  PendingRecord note(core.env.loop());
  // At least the copy's own number, since no newer copy can exist while its lock is held.
  note.header = RecordHeader{.kind = RecordKind::quarantine, .number = core.last_number().packed(), .id = id};
  note.header.form = kept ? 0 : kKeepSegment;
  note.header.refer_to(segment->number, location.offset());
  auto header = co_await read_header(core, segment, id, location);
  if (header.ok() && core.catalog.exists(header->old_segment)) note.header.length = header->old_segment;
  Status noted = co_await core.appender->append(note);
  if (noted.ok()) {
    core.unrecorded.erase(id);
    ++core.quarantined;
  } else {
    core.env.log().warn(core.options.name, "cannot write a quarantine record",
                        Field("value", stored_id(id, core.options.cipher)), Field("error", noted.error()));
    core.unrecorded[id] = StoreCore::Unrecorded{location, kept};
  }
  if (!reported)
    core.report(
        Damage{id, segment->number, location.offset(), core.catalog.record_bytes(location), std::move(what), kept});
  co_return noted;
}

bool unreadable(const Damage& damage) { return damage.what.starts_with(kReadError); }

Task<Result<bool>> quarantine_if_damaged(StoreCore& core, Id id, Location location) {
  auto segment = core.catalog.at(location.ordinal());
  auto again = co_await read_value(core, segment, id, location, 0, kValueBytesMax);
  if (again.ok()) co_return false;
  if (again.is(Code::io_error)) {
    // Only a disk that works otherwise shows that the data itself is unreadable.
    bool answers = co_await disk_answers(core);
    if (!answers) co_return false;
    again = co_await read_value(core, segment, id, location, 0, kValueBytesMax);
  }
  if (!maybe_damaged(again)) co_return false;
  std::string what(again.error().message());
  if (again.is(Code::io_error)) what = std::string(kReadError) + ": " + what;
  CO_RETURN_IF_ERROR(co_await quarantine(core, id, location, std::move(what)));
  co_return true;
}

Task<void> recheck(StoreCore& core, Id id, Location location) {
  auto lock = co_await core.locks.acquire(id);
  if (!lock.ok()) co_return;
  Location now = core.catalog.find(id);
  if (!now || !now.same_record(location)) co_return;
  auto damaged = co_await quarantine_if_damaged(core, id, now);
  (void)damaged;  // a later access will try again
}

Task<bool> save_damaged_bytes(StoreCore& core, std::shared_ptr<Segment> segment, std::uint64_t offset,
                              std::uint64_t length) {
  for (std::uint64_t done = 0; done < length; done += kQuarantineFileBytes) {
    const std::uint64_t bytes = std::min(kQuarantineFileBytes, length - done);
    Status saved = co_await save_to_quarantine(core, segment, offset + done, bytes, std::string());
    if (saved.ok()) continue;
    segment->pinned = segment->quarantine_failed = true;
    co_return false;
  }
  co_return true;
}

Task<bool> quarantine_region(StoreCore& core, std::shared_ptr<Segment> segment, std::uint64_t offset,
                             std::uint64_t length, bool save) {
  bool kept = false;
  if (save) kept = co_await save_damaged_bytes(core, segment, offset, length);
  if (!kept) segment->pinned = true;
  std::vector<std::pair<Id, Location>> inside;
  core.catalog.index().for_each([&](const ValueIndex::Entry& entry) {
    Location location = Location::from_bits(entry.location);
    if (location.ordinal() == segment->ordinal && location.offset() >= offset && location.offset() < offset + length)
      inside.emplace_back(entry.id, location);
  });
  for (auto& [id, location] : inside) co_await recheck(core, id, location);
  const std::string what = std::string(kReadError) + ": no readable records";
  if (inside.empty()) core.report(Damage{std::nullopt, segment->number, offset, length, what, kept});
  co_return kept;
}

}  // namespace vnetfs::wal::values

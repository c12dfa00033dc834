#include "wal/value_store/gaps.h"

#include "wal/value_store/scanner.h"

namespace vnetfs::wal::values {

namespace {
constexpr std::uint64_t kSavedFileBytesMax = 8 * kMiB;

// Whether the value in a gap is to be used: the index lacks it, or has a damaged copy while this one is intact.
Task<Result<bool>> is_best_copy(StoreCore& core, SegmentScanner& scanner, const ScanItem& item) {
  if (item.record->kind != RecordKind::value) co_return false;
  if (!core.catalog.find(item.record->id)) co_return true;
  const bool damaged = co_await core.quarantine.verify(item.record->id);
  if (!damaged) co_return false;
  CO_ASSIGN_OR_RETURN(const std::optional<ByteView> intact, co_await scanner.intact_value(item));
  co_return intact.has_value();
}

// In a segment without known damage, a value that fails its checksums is a torn write.
Task<Result<bool>> is_whole_record(const Segment& segment, SegmentScanner& scanner, const ScanItem& item) {
  if (!item.record || item.truncated) co_return false;
  if (segment.pinned || item.record->kind != RecordKind::value) co_return true;
  CO_ASSIGN_OR_RETURN(const std::optional<ByteView> intact, co_await scanner.intact_value(item));
  co_return intact.has_value();
}

// Tombstones are not applied: the user of the store can erase a value again, but cannot get one back.
Task<Status> adopt_record(StoreCore& core, Segment& segment, SegmentScanner& scanner, const ScanItem& item) {
  const RecordHeader& header = *item.record;
  if (header.erases()) co_return Status();
  CO_ASSIGN_OR_RETURN(const KeyLock lock, co_await core.locks.acquire(header.id));
  CO_ASSIGN_OR_RETURN(const bool adopts, co_await is_best_copy(core, scanner, item));
  if (adopts) {
    core.quarantine.forget(header.id);
    core.catalog.set_location(header.id, Location(segment.ordinal, item.offset, header.length));
    // At once, since reclaiming may be copying an old tombstone for this record, without the lock.
    core.catalog.set_touch(header.id, core.next_number().packed(), segment);
  }
  if (!core.catalog.find(header.id) || core.quarantine.find(header.id)) co_return Status();
  // Opening has missed or ignored touches of this value, and its copy number must not go back.
  CO_RETURN_IF_ERROR(co_await core.append_touch(header.id));
  if (!adopts) co_return Status();
  const bool damaged = co_await core.quarantine.verify(header.id);
  if (!damaged) core.report_readable(header.id);
  co_return Status();
}

// Scanning a gap that is still unreadable would fail several times for each of its blocks.
Task<bool> is_partly_readable(File& file, Gap gap, Random& random) {
  std::uint8_t byte = 0;
  auto read = co_await file.read_at(gap.offset, MutableBytes(&byte, 1));
  if (!read.ok() && gap.length > 0)
    read = co_await file.read_at(gap.offset + random.below(gap.length), MutableBytes(&byte, 1));
  co_return read.ok();
}

Task<Status> save_bytes(StoreCore& core, File& file, std::uint32_t segment, Gap piece) {
  if (core.quarantine_bytes + piece.length > core.options.quarantine_bytes_max)
    co_return Error(Code::no_space, "the quarantine directory is full");
  CO_RETURN_IF_ERROR(co_await core.space.refresh());
  if (core.space.last().available < piece.length + core.options.reserve_bytes / 2)
    co_return Error(Code::no_space, "not enough disk space for the quarantine directory");
  ByteVector bytes(static_cast<std::size_t>(piece.length));
  CO_ASSIGN_OR_RETURN(const std::size_t size, co_await file.read_at(piece.offset, MutableBytes(bytes)));
  bytes.resize(size);
  const std::string folder = core.path("quarantine");
  CO_RETURN_IF_ERROR(co_await core.env.disk().make_directories(folder));
  const std::string path = folder + "/" + segment_name(segment) + "-" + std::to_string(piece.offset);
  CO_RETURN_IF_ERROR(co_await replace_file(core.env.disk(), path, std::move(bytes)));
  core.quarantine_bytes += size;
  co_return Status();
}
}  // namespace

Task<Status> read_gaps(StoreCore& core, std::shared_ptr<Segment> segment) {
  CO_ASSIGN_OR_RETURN(const std::shared_ptr<File> file, co_await core.files.open(segment));
  std::vector<Gap> left;
  bool complete = true;
  for (const Gap& gap : segment->gaps) {
    const bool readable = co_await is_partly_readable(*file, gap, core.env.random());
    if (!readable) {
      left.push_back(gap);
      complete = false;
      continue;
    }
    SegmentScanner scanner(*file, segment->checksum_seed, gap.offset, gap.offset + gap.length, SegmentScanner::kWindow,
                           core.options.cipher);
    for (ScanItem item;;) {
      CO_ASSIGN_OR_RETURN(const bool more, co_await scanner.next(item));
      if (!more) break;
      CO_ASSIGN_OR_RETURN(const bool whole, co_await is_whole_record(*segment, scanner, item));
      if (whole) {
        CO_RETURN_IF_ERROR(co_await adopt_record(core, *segment, scanner, item));
        continue;
      }
      left.push_back({item.offset, item.length});
      complete = complete && !item.unreadable;
    }
  }
  segment->gaps = std::move(left);
  if (!complete) co_return Error(Code::io_error, "a part of the segment is unreadable");
  if (segment->gaps.empty()) segment->pinned = segment->retries_gaps = false;
  co_return Status();
}

Task<Status> save_gaps(StoreCore& core, std::shared_ptr<Segment> segment) {
  CO_ASSIGN_OR_RETURN(const std::shared_ptr<File> file, co_await core.files.open(segment));
  for (const Gap& gap : segment->gaps) {
    for (std::uint64_t done = 0; done < gap.length; done += kSavedFileBytesMax) {
      const Gap piece{gap.offset + done, std::min(kSavedFileBytesMax, gap.length - done)};
      CO_RETURN_IF_ERROR(co_await save_bytes(core, *file, segment->number, piece));
    }
  }
  co_return Status();
}

}  // namespace vnetfs::wal::values

#include "wal/value_store/scrubber.h"

#include <algorithm>

#include "base/token_bucket.h"
#include "wal/value_store/scanner.h"

namespace vnetfs::wal::values {

namespace {
constexpr std::size_t kWindowBytes = kMiB;

class Scrub {
 public:
  Scrub(StoreCore& core, ScrubOptions options)
      : core_(core),
        options_(std::move(options)),
        rate_(core.env, options_.bytes_per_second, std::max(options_.bytes_per_second * 0.1, 2.0 * kWindowBytes)) {}

  Task<Result<ScrubReport>> run() {
    const std::uint64_t damage_count = core_.damage_count;
    Status failure;
    for (auto segment = first_from(options_.from.segment); segment; segment = first_from(segment->number + 1)) {
      std::uint64_t begin = segment->number == options_.from.segment ? options_.from.offset : 0;
      Status read = co_await read_segment(segment, std::max<std::uint64_t>(begin, kSegmentHeaderBytes));
      if (read.is(Code::cancelled)) co_return Code::cancelled;
      // A segment that cannot be read must not keep the later ones from being verified.
      if (!read.ok()) failure = std::move(read);
      ++report_.segments;
    }
    CO_RETURN_IF_ERROR(std::move(failure));
    // A copy is reported only once, but counts in each pass until it is repaired.
    report_.damaged += std::max(core_.damage_count - damage_count, core_.quarantine.damaged());
    co_return report_;
  }

 private:
  std::shared_ptr<Segment> first_from(std::uint32_t number) const {
    for (auto& segment : core_.catalog.segments())
      if (segment->number >= number && segment->durable > kSegmentHeaderBytes) return segment;
    return nullptr;
  }
  // The busier the disk is, the more often a read of the scrub ends while a client waits.
  Task<Status> pay_for(std::uint64_t bytes) {
    return rate_.take(static_cast<double>(bytes) / (core_.foreground == 0 ? options_.speedup_when_idle : 1));
  }
  Task<Status> read_segment(std::shared_ptr<Segment> segment, std::uint64_t begin);
  Task<Status> verify_record(std::shared_ptr<Segment> segment, SegmentScanner& scanner, const ScanItem& item);
  Task<Status> cross_check(Id id, std::uint16_t form);
  Task<bool> still_unreadable(std::shared_ptr<Segment> segment, std::shared_ptr<File> file, ScanItem item);

  StoreCore& core_;
  ScrubOptions options_;
  TokenBucket rate_;
  ScrubReport report_;
};

Task<Status> Scrub::read_segment(std::shared_ptr<Segment> segment, std::uint64_t begin) {
  auto opening = co_await core_.files.open(segment);
  // Reclaimed meanwhile.
  if (opening.is(Code::not_found)) co_return Status();
  CO_ASSIGN_OR_RETURN(std::shared_ptr<File> file, std::move(opening));
  SegmentScanner scanner(*file, segment->checksum_seed, begin, segment->durable, kWindowBytes, core_.options.cipher);
  std::uint64_t paid = 0;
  ScanItem item;
  for (;;) {
    CO_ASSIGN_OR_RETURN(bool more, co_await scanner.next(item));
    if (!more) break;
    if (item.record) {
      CO_RETURN_IF_ERROR(co_await verify_record(segment, scanner, item));
    } else {
      bool unreadable = co_await still_unreadable(segment, file, item);
      if (!unreadable) continue;
      const Gap region{item.offset, item.length};
      co_await core_.quarantine.recheck_region(segment, region);
    }
    if (std::uint64_t due = scanner.bytes_read() - paid; due >= kWindowBytes) {
      paid += due;
      if (options_.on_position) options_.on_position(ScrubPosition{segment->number, scanner.position()});
      CO_RETURN_IF_ERROR(co_await pay_for(due));
    }
  }
  report_.bytes += scanner.bytes_read();
  co_return co_await pay_for(scanner.bytes_read() - paid);
}

Task<Status> Scrub::verify_record(std::shared_ptr<Segment> segment, SegmentScanner& scanner, const ScanItem& item) {
  const RecordHeader header = *item.record;
  if (header.kind != RecordKind::value) co_return Status();
  Location location = core_.catalog.find(header.id);
  if (!location || location.ordinal() != segment->ordinal || location.offset() != item.offset) co_return Status();
  CO_ASSIGN_OR_RETURN(ByteView bytes, co_await scanner.bytes(item));
  ++report_.values;
  if (item.repaired || !record_intact(header, bytes) || core_.quarantine.find(header.id)) {
    co_await core_.quarantine.recheck(header.id, location);
    co_return Status();
  }
  if (!options_.matches_id) co_return Status();
  auto work = [this, &header, bytes] {
    const ByteView value = bytes.subspan(header.prefix_bytes(), header.length);
    if (!header.encrypted) return options_.matches_id(header.id, header.form, value);
    Buffer plain = Buffer::copy_of(value);
    return open_blocks(header, bytes, 0, plain.writable(), core_.options.cipher) &&
           options_.matches_id(header.id, header.form, plain);
  };
  bool right = co_await core_.env.pool().run(work);
  if (right) co_return co_await cross_check(header.id, header.form);
  CO_ASSIGN_OR_RETURN(KeyLock lock, co_await core_.locks.acquire(header.id));
  Location now = core_.catalog.find(header.id);
  if (!now || !now.same_record(location)) co_return Status();
  co_await core_.quarantine.add_wrong_content(header.id);
  co_return Status();
}

Task<Status> Scrub::cross_check(Id id, std::uint16_t form) {
  if (!options_.cross_check) co_return Status();
  const auto damaged = co_await options_.cross_check(id, form);
  if (damaged.is(Code::cancelled)) co_return Code::cancelled;
  if (damaged.ok()) {
    report_.damaged += *damaged;
  } else {
    ++report_.failed_cross_checks;
  }
  co_return Status();
}

Task<bool> Scrub::still_unreadable(std::shared_ptr<Segment> segment, std::shared_ptr<File> file, ScanItem item) {
  if (segment->has_gap_at(item.offset)) co_return false;
  SegmentScanner again(*file, segment->checksum_seed, item.offset, item.offset + item.length, kWindowBytes,
                       core_.options.cipher);
  ScanItem second;
  auto more = co_await again.next(second);
  co_return more.ok() && !second.record;
}
}  // namespace

Task<Result<ScrubReport>> scrub(StoreCore& core, ScrubOptions options) {
  Scrub run(core, std::move(options));
  co_return co_await run.run();
}

}  // namespace vnetfs::wal::values

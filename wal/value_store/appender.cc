#include "wal/value_store/appender.h"

#include <algorithm>
#include <limits>

#include "wal/value_store/core.h"

namespace vnetfs::wal::values {

namespace {
constexpr std::uint8_t kPadding[kRecordAlignment] = {};
// Values up to this size are copied next to their headers, which reduces the number of buffers in a write.
constexpr std::size_t kCopyBytes = 1024;
// Maximum number of buffers in one write (IOV_MAX is 1024).
constexpr std::size_t kPiecesMax = 1000;
// Space is set aside for batches of at least this fraction of a segment: at most this multiple of what the store has,
// and at most this fraction of the free space.
constexpr std::uint64_t kLargeBatchShare = 256, kPreallocatedPerStored = 4, kPreallocatedShare = 16;
// After the last such batch. The space counts as used meanwhile, and others may need it.
constexpr Duration kPreallocatedFor = seconds(3);

// The buffers of a batch: headers and small values are gathered in one block; large values are written from where they
// are.
class BatchLayout {
 public:
  BatchLayout(std::span<PendingRecord* const> batch, const Segment& segment, ByteVector segment_header,
              const Cipher* cipher) {
    std::size_t gathered = segment_header.size();
    for (const PendingRecord* record : batch) gathered += gathered_bytes(*record);
    block_.reserve(gathered);  // the pieces point into it, so it must not be reallocated
    add_gathered(segment_header);
    for (const PendingRecord* record : batch) add(*record, segment, cipher);
    CHECK(block_.size() == gathered);
  }
  std::span<const ByteView> pieces() const { return pieces_; }
  std::uint64_t bytes() const { return bytes_; }

 private:
  static std::size_t gathered_bytes(const PendingRecord& record) {
    std::size_t prefix = record.header.prefix_bytes();
    std::size_t padding = static_cast<std::size_t>(record.header.record_bytes()) - prefix - record.value.size();
    return prefix + padding + (record.value.size() <= kCopyBytes ? record.value.size() : 0);
  }
  void add(const PendingRecord& record, const Segment& segment, const Cipher* cipher) {
    std::size_t at = block_.size(), prefix = record.header.prefix_bytes();
    block_.resize(at + prefix);
    encode_record(record.header, record.checksums, segment.checksum_seed, MutableBytes(block_).subspan(at, prefix),
                  cipher);
    extend(at, prefix);
    if (record.value.size() <= kCopyBytes) {
      add_gathered(record.value);
    } else {
      pieces_.push_back(record.value);
      bytes_ += record.value.size();
    }
    add_gathered(ByteView(kPadding).first(static_cast<std::size_t>(record.header.record_bytes()) - prefix -
                                          record.value.size()));
  }
  void add_gathered(ByteView bytes) {
    if (bytes.empty()) return;
    std::size_t at = block_.size();
    block_.insert(block_.end(), bytes.begin(), bytes.end());
    extend(at, bytes.size());
  }
  void extend(std::size_t at, std::size_t size) {
    const std::uint8_t* from = block_.data() + at;
    if (!pieces_.empty() && pieces_.back().data() + pieces_.back().size() == from) {
      pieces_.back() = ByteView(pieces_.back().data(), pieces_.back().size() + size);
    } else {
      pieces_.emplace_back(from, size);
    }
    bytes_ += size;
  }

  ByteVector block_;
  std::vector<ByteView> pieces_;
  std::uint64_t bytes_ = 0;
};
}  // namespace

// --- SegmentWriter ---

Task<Status> SegmentWriter::open_segment() {
  if (core_.next_segment == std::numeric_limits<std::uint32_t>::max())
    co_return Error(Code::failed, "the value store has run out of segment numbers");
  auto segment = core_.catalog.add_segment(core_.next_segment++);
  segment->path = core_.path(segment_name(segment->number));
  segment->checksum_seed = segment_checksum_seed(core_.store, segment->number);
  segment->epoch = core_.epoch;
  Status created = co_await core_.files.create(segment);
  // The name must be durable first, so that a segment number is never used twice: records refer to segments by number.
  if (created.ok()) created = co_await core_.sync_directory();
  if (!created.ok()) {
    segment->sealed = true;
    core_.remove_segment(*segment);
    co_return created;
  }
  segment_ = std::move(segment);
  co_return Status();
}

void SegmentWriter::seal() {
  seal_wanted_ = writing_;
  if (!segment_ || writing_) return;
  segment_->sealed = true;
  segment_.reset();
}

Task<void> SegmentWriter::preallocate(const Segment& segment, std::uint64_t batch_bytes) {
  const std::uint64_t full = core_.options.segment_bytes, needed = segment.end + batch_bytes;
  if (needed <= preallocated_end_ || needed >= full) co_return;
  const std::uint64_t stored = core_.catalog.stored_bytes() + batch_bytes;
  const std::uint64_t ahead = std::min(kPreallocatedPerStored * stored, full - needed);
  // Also if it is refused, so that the disk is not asked for each batch.
  preallocated_end_ = needed + ahead;
  const Status known = co_await core_.space.refresh();
  if (!known.ok() || core_.space.scarce() || ahead > core_.space.left() / kPreallocatedShare) co_return;
  const std::shared_ptr<File> file = segment.file;
  preallocated_ = file;
  co_await file->preallocate(preallocated_end_);
}

Task<void> SegmentWriter::end_preallocation() {
  preallocated_end_ = 0;
  preallocation_expires_.reset();
  if (const auto file = std::exchange(preallocated_, {}).lock()) co_await file->preallocate(0);
}

Task<Status> SegmentWriter::undo_write(std::shared_ptr<Segment> segment, bool file_is_new) {
  if (file_is_new) {
    CO_RETURN_IF_ERROR(co_await core_.env.disk().remove(segment->path));
    core_.syncer.directory_changed();
    core_.remove_segment(*segment);
    co_return Status();
  }
  CO_RETURN_IF_ERROR(co_await segment->file->truncate(segment->end));
  core_.syncer.written(segment);
  co_return Status();
}

Task<Status> SegmentWriter::write(std::span<PendingRecord* const> batch) {
  writing_ = true;
  Status status;
  if (!segment_) {
    co_await end_preallocation();
    status = co_await open_segment();
  }
  bool seal_now = false;
  if (status.ok()) {
    auto segment = segment_;
    status = co_await write_to(segment, batch);
    seal_now = status.ok() ? segment->end >= core_.options.segment_bytes : !status.is(Code::no_space);
    if (segment->end == 0) seal_now = true;  // the file was deleted again
  }
  writing_ = false;
  if (seal_now || seal_wanted_) seal();
  co_return status;
}

Task<Status> SegmentWriter::write_to(std::shared_ptr<Segment> segment, std::span<PendingRecord* const> batch) {
  const bool first = segment->end == 0;
  ByteVector segment_header;
  if (first)
    segment_header = encode_segment_header({.number = segment->number,
                                            .store = core_.store,
                                            .epoch = segment->epoch,
                                            .key_id = key_id_of(core_.options.cipher)});
  const auto durable_to = static_cast<std::uint32_t>(segment->durable / kRecordAlignment);
  for (PendingRecord* record : batch) record->header.durable_to = durable_to;
  const std::uint64_t begin = segment->end;
  std::uint64_t at = begin + segment_header.size();
  BatchLayout layout(batch, *segment, std::move(segment_header), core_.options.cipher);
  CHECK(layout.pieces().size() <= kPiecesMax && begin + layout.bytes() <= kSegmentBytesMax);
  auto file = segment->file;
  const bool streams = preallocates_ && layout.bytes() >= core_.options.segment_bytes / kLargeBatchShare;
  if (streams) co_await preallocate(*segment, layout.bytes());
  Status written = co_await file->write_at(begin, layout.pieces());
  if (streams) preallocation_expires_ = core_.env.now() + kPreallocatedFor;
  if (!written.ok()) {
    Status undone = co_await undo_write(segment, first);
    // If the write cannot be undone, memory and disk disagree.
    if (!undone.ok() && core_.broken.ok())
      core_.broken =
          as_disk_error(undone.error()).with_context("value store: cannot undo a failed write; restart to recover");
    co_return written;
  }
  core_.catalog.grow(*segment, begin + layout.bytes());
  for (PendingRecord* record : batch) {
    core_.catalog.apply(record->header, *segment, at);
    at += record->header.record_bytes();
  }
  CHECK(at == segment->end);
  core_.space.wrote(layout.bytes());
  core_.syncer.written(segment);
  core_.tail_records += batch.size();
  core_.tail_bytes += layout.bytes();
  core_.on_tail_growth();
  co_return Status();
}

// --- Appender ---

Appender::Appender(StoreCore& core) : env_(core.env), work_(core.env.loop()), group_(core.env.loop()) {
  for (unsigned i = 0; i < std::max(1u, core.options.writers); ++i) {
    writers_.push_back(std::make_unique<SegmentWriter>(core, core.options.preallocates));
    group_.spawn(run(*writers_.back()));
  }
}

Task<Status> Appender::append(PendingRecord& record) {
  if (stopping_) co_return Code::closed;
  queue_.push_back(&record);
  queued_bytes_ += record.value.size() + kRecordHeaderBytes;
  if (idle_ > 0 && (quick_ == 0 || queued_bytes_ >= kQuickBytes)) work_.notify_one();
  const Status written = co_await record.outcome.wait_uncancellable();
  co_return written.ok() ? written : Status(as_disk_error(written.error()));
}

std::vector<PendingRecord*> Appender::take() {
  std::vector<PendingRecord*> batch;
  std::size_t bytes = 0;
  while (!queue_.empty() && batch.size() < kBatchRecords) {
    PendingRecord* next = queue_.front();
    std::size_t size = next->value.size() + kRecordHeaderBytes;
    if (!batch.empty() && bytes + size > kBatchBytes) break;
    bytes += size;
    batch.push_back(next);
    queue_.pop_front();
  }
  queued_bytes_ -= bytes;
  return batch;
}

Task<void> Appender::run(SegmentWriter& writer) {
  while (!stopping_) {
    const std::optional<Instant> expires = writer.preallocation_expires();
    if (expires && env_.now() >= *expires) {
      co_await writer.end_preallocation();
      continue;
    }
    if (queue_.empty()) {
      const TimerId timer = expires ? env_.clock().call_at(*expires, [this] { work_.notify_all(); }) : kNoTimer;
      ++idle_;
      bool woken = co_await work_.wait();
      --idle_;
      if (expires) env_.clock().cancel(timer);
      if (!woken) break;
      continue;
    }
    std::vector<PendingRecord*> batch = take();
    std::size_t bytes = 0;
    for (const PendingRecord* record : batch) bytes += record->value.size();
    const bool quick = bytes < kQuickBytes;
    if (quick) ++quick_;
    if (idle_ > 0 && !queue_.empty()) work_.notify_one();
    Status status = co_await writer.write(batch);
    if (quick) --quick_;
    for (PendingRecord* record : batch) record->outcome.set(status);
  }
  co_await writer.end_preallocation();
  writer.seal();
}

Task<void> Appender::stop() {
  stopping_ = true;
  co_await group_.stop();
  for (PendingRecord* record : std::exchange(queue_, {})) record->outcome.set(Code::closed);
  queued_bytes_ = 0;
}

void Appender::seal_all() {
  for (auto& writer : writers_) writer->seal();
}

}  // namespace vnetfs::wal::values

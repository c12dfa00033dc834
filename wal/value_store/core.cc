#include "wal/value_store/core.h"

#include "base/hash.h"
#include "base/log.h"
#include "wal/value_store/checkpoint.h"

namespace vnetfs::wal::values {

namespace {
// Maximum number of bytes of puts in flight.
constexpr std::size_t kWritingBytesMax = 64 * kMiB;
static_assert(kWritingBytesMax >= 4 * kChunkStoredMax);
}  // namespace

StoreCore::StoreCore(Env& e, std::string directory_path, ValueStoreOptions o)
    : env(e),
      options(std::move(o)),
      directory(std::move(directory_path)),
      catalog(e.random().next(), encrypted()),
      files(e, catalog, options.open_files_max),
      syncer(e, directory, [this](const Error& error) { fail(error); }),
      space(e, directory, options, catalog),
      locks(e.loop()),
      writing(e.loop(), kWritingBytesMax),
      checkpoint_done(e.loop()) {}

void StoreCore::fail(const Error& error) {
  if (!broken.ok()) return;
  broken = as_disk_error(error).with_context("value store");
  // Not a failure: the process is shutting down.
  if (error.is(Code::cancelled)) return;
  env.log().error(options.name, "sync failed; recent writes may be lost", Field("directory", directory),
                  Field("error", error));
  env.fail_stop("value store: cannot sync " + directory + ": " + error.to_string());
}

Task<Status> StoreCore::sync_directory() {
  Status synced = co_await env.disk().sync_directory(directory);
  if (!synced.ok()) fail(synced.error());
  co_return synced;
}

void StoreCore::remove_segment(Segment& segment) {
  files.close(segment);
  catalog.remove_segment(segment.number);
}

Status StoreCore::usable() const {
  if (!broken.ok()) return broken;
  if (stopping) return Error(Code::closed, "the value store is stopped");
  return Status();
}

CopyNumber StoreCore::next_number() {
  CHECK_MSG(last_sequence < CopyNumber::kSequenceMax, "no copy numbers are left in this epoch");
  return CopyNumber(epoch, ++last_sequence);
}

Task<Result<CopyNumber>> StoreCore::append_touch(Id id) {
  CHECK(!quarantine.find(id));
  const Location location = catalog.find(id);
  const CopyNumber number = next_number();
  PendingRecord record(env.loop());
  record.header = RecordHeader{.kind = RecordKind::touch, .number = number.packed(), .id = id};
  record.header.refer_to(catalog.at(location.ordinal())->number, location.offset());
  CO_RETURN_IF_ERROR(co_await appender->append(record));
  co_return number;
}

void StoreCore::report_readable(const Id& id) {
  env.log().info(options.name, "readable again", Field("value", stored_id(id, options.cipher)));
  if (options.on_readable) options.on_readable(id);
}

void StoreCore::report(const Damage& damage) {
  Metrics& metrics = env.metrics();
  if (damage.torn) {
    metrics.counter("vortex_value_store_incomplete_values_total", "Values found incomplete after a crash", labels())
        .add();
  } else {
    ++damage_count;
    metrics.counter("vortex_value_store_damaged_total", "Damaged values or segment regions found", labels()).add();
  }
  const Field fields[] = {
      Field("value", damage.id ? stored_id(*damage.id, options.cipher).hex() : std::string("unknown")),
      Field("segment", damage.segment), Field("offset", damage.offset), Field("length", damage.length),
      Field("what", damage.what)};
  env.log().write(damage.torn ? LogLevel::warn : LogLevel::error, options.name, damage.torn ? "torn" : "damaged",
                  fields);
  if (options.on_damage) options.on_damage(damage);
}

namespace {
Task<Status> publish(StoreCore& core, std::uint32_t number) {
  Disk& disk = core.env.disk();
  const std::string path = core.path(index_name(number)), temporary = path + ".tmp";
  CheckpointHead head{.number = number, .store = core.store, .epoch = core.epoch, .next_segment = core.next_segment};
  OpenOptions options;
  options.create = true;
  options.truncate = true;
  CO_ASSIGN_OR_RETURN(auto file, co_await disk.open(temporary, options));
  // Later records may be missing in the checkpoint; a restart reads them from the segments.
  const std::uint64_t records = core.tail_records, bytes = core.tail_bytes;
  core.catalog.hold_ordinals(true);
  Status status = co_await write_checkpoint(*file, head, core.catalog, core.options.cipher);
  core.catalog.hold_ordinals(false);
  // Everything the checkpoint refers to must be durable before it gets its name.
  if (status.ok()) status = co_await core.syncer.sync();
  if (status.ok()) {
    status = co_await file->sync();
    // Without space the new index is discarded, and the previous one stays.
    if (!status.ok() && !status.is(Code::no_space)) core.fail(status.error());
  }
  file.reset();
  if (status.ok()) status = co_await disk.rename(temporary, path);
  if (!status.ok()) {
    Status removed = co_await disk.remove(temporary);
    (void)removed;  // the next start deletes it
    co_return status;
  }
  CO_RETURN_IF_ERROR(co_await core.sync_directory());
  core.tail_records -= records;
  core.tail_bytes -= bytes;
  core.index_number = number;
  core.indexes.push_back(number);
  core.space.set_index_bytes(core.catalog.checkpoint_bytes());
  ++core.checkpoints;
  co_await core.drop_indexes_before(number);
  co_return Status();
}
}  // namespace

Task<void> StoreCore::drop_indexes_before(std::uint32_t number) {
  std::vector<std::uint32_t> left;
  for (std::uint32_t one : std::exchange(indexes, {})) {
    if (one < number) {
      Status removed = co_await env.disk().remove(path(index_name(one)));
      if (removed.ok() || removed.is(Code::not_found)) continue;
    }
    left.push_back(one);
  }
  indexes.insert(indexes.end(), left.begin(), left.end());
}

Task<Status> StoreCore::checkpoint() {
  while (checkpointing) {
    bool woken = co_await checkpoint_done.wait();
    if (!woken) co_return Code::cancelled;
  }
  if (!broken.ok()) co_return broken;
  checkpointing = true;
  Status status = co_await publish(*this, index_number + 1);
  checkpointing = false;
  checkpoint_done.notify_all();
  co_return status;
}

// --- reading records ---

namespace {
// Ranges of longer records are read separately, unless they begin in the first block. Shorter records are read as a
// whole, which is as fast.
constexpr std::uint32_t kWholeBytes = 128 * kKiB;
constexpr std::size_t kCacheLine = 64;

Error damage(const char* what) { return Error(Code::damaged, what); }

// open_blocks(), on the pool if they are many.
Task<bool> verify(StoreCore& core, const RecordHeader& header, ByteView prefix, std::uint32_t block,
                  MutableBytes bytes) {
  auto work = [&] { return open_blocks(header, prefix, block, bytes, core.options.cipher); };
  if (!core.needs_pool(bytes.size())) co_return work();
  co_return co_await core.env.pool().run(work);
}

std::optional<RecordHeader> decode_value_of(const StoreCore& core, const Segment& segment, const Id& id,
                                            ByteView prefix) {
  std::optional<RecordHeader> header = decode_record(prefix, segment.checksum_seed, core.options.cipher);
  if (!header || header->kind != RecordKind::value || header->id != id) return std::nullopt;
  return header;
}

Status clamp_range(std::uint64_t& offset, std::uint64_t& length, std::uint32_t size) {
  if (offset > size) return Error(Code::invalid_argument, "the range begins beyond the end of the value");
  length = std::min<std::uint64_t>(length, size - offset);
  return Status();
}

std::uint64_t end_of_block(std::uint64_t end) {
  return (end + kChunkCheckBlock - 1) / kChunkCheckBlock * kChunkCheckBlock;
}

// `bytes` begin at this offset of the value, and were verified. Whole blocks keep the checksums of their record, which
// saves the next frame or store a pass.
StoredValue verified_range(const RecordHeader& header, ByteView prefix, std::uint64_t offset, Buffer bytes) {
  const std::uint64_t end = offset + bytes.size();
  const bool whole_blocks = offset % kChunkCheckBlock == 0 && (end % kChunkCheckBlock == 0 || end == header.length);
  if (whole_blocks && bytes.size() > kChunkCheckBlock && !header.encrypted) {
    std::vector<std::uint64_t> checksums;
    for (; offset < end; offset += kChunkCheckBlock)
      checksums.push_back(record_checksum(prefix, static_cast<std::uint32_t>(offset / kChunkCheckBlock)));
    bytes.keep_block_checksums(std::move(checksums));
  }
  return {header, std::move(bytes)};
}

// One read for the header and the value up to the end of the range. A small value is read whole.
Task<Result<StoredValue>> read_from_start(StoreCore& core, std::shared_ptr<Segment> segment, std::shared_ptr<File> file,
                                          Id id, Location location, std::uint64_t offset, std::uint64_t length) {
  const std::uint32_t hint = location.length_hint();
  const std::uint64_t covered = hint <= kWholeBytes || length >= hint ? hint : end_of_block(offset + length);
  const std::uint64_t prefix = value_prefix_bytes(hint, core.encrypted());
  const std::uint64_t most =
      std::min({core.catalog.record_bytes(location), segment->end - location.offset(), prefix + covered});
  // Hashing and copying are faster if the value begins at a cache line.
  const std::size_t padding = hint <= kWholeBytes ? 0 : -prefix % kCacheLine;
  Buffer buffer = Buffer::allocate(padding + most).slice(padding, most);
  CO_ASSIGN_OR_RETURN(std::size_t got, co_await file->read_at(location.offset(), buffer.writable()));
  ByteView view = buffer.view().first(got);
  std::optional<RecordHeader> header = decode_value_of(core, *segment, id, view);
  if (!header) co_return damage("the record header is damaged");
  const std::size_t size = std::min<std::uint64_t>(header->length, covered);
  if (header->prefix_bytes() + size > got) co_return damage("the record is truncated");
  MutableBytes value = buffer.writable().subspan(header->prefix_bytes(), size);
  bool good = co_await verify(core, *header, view, 0, value);
  if (!good) co_return damage("the value does not match its checksum");
  CO_RETURN_IF_ERROR(clamp_range(offset, length, header->length));
  co_return verified_range(*header, view, offset, buffer.slice(header->prefix_bytes() + offset, length));
}

Task<Result<StoredValue>> read_range(StoreCore& core, std::shared_ptr<Segment> segment, std::shared_ptr<File> file,
                                     Id id, Location location, std::uint64_t offset, std::uint64_t length) {
  ByteVector prefix(value_prefix_bytes(location.length_hint(), core.encrypted()));
  CO_ASSIGN_OR_RETURN(std::size_t got, co_await file->read_at(location.offset(), MutableBytes(prefix)));
  std::optional<RecordHeader> header = decode_value_of(core, *segment, id, ByteView(prefix).first(got));
  if (!header) co_return damage("the record header is damaged");
  CO_RETURN_IF_ERROR(clamp_range(offset, length, header->length));
  const std::uint64_t first = offset / kChunkCheckBlock * kChunkCheckBlock;
  const std::uint64_t last = std::min<std::uint64_t>(end_of_block(offset + length), header->length);
  Buffer buffer = Buffer::allocate(static_cast<std::size_t>(last - first));
  if (!buffer.empty()) {
    std::uint64_t at = location.offset() + header->prefix_bytes() + first;
    CO_ASSIGN_OR_RETURN(got, co_await file->read_at(at, buffer.writable()));
    if (got < buffer.size()) co_return damage("the record is truncated");
  }
  const auto block = static_cast<std::uint32_t>(first / kChunkCheckBlock);
  bool good = co_await verify(core, *header, prefix, block, buffer.writable());
  if (!good) co_return damage("the value does not match its checksum");
  co_return verified_range(*header, prefix, offset, buffer.slice(offset - first, length));
}
}  // namespace

std::optional<StoredValue> read_cached_value(StoreCore& core, Segment& segment, const Id& id, Location location,
                                             std::uint64_t offset, std::uint64_t length) {
  if (location.length_hint() > kWholeBytes) return std::nullopt;
  std::shared_ptr<File> file = core.files.opened(segment);
  if (!file) return std::nullopt;
  const std::uint64_t most = std::min(core.catalog.record_bytes(location), segment.end - location.offset());
  Buffer buffer = Buffer::allocate(static_cast<std::size_t>(most));
  auto got = file->read_cached(location.offset(), buffer.writable());
  if (!got.ok()) return std::nullopt;
  ByteView view = buffer.view().first(*got);
  std::optional<RecordHeader> header = decode_value_of(core, segment, id, view);
  if (!header || header->prefix_bytes() + header->length > *got) return std::nullopt;
  MutableBytes value = buffer.writable().subspan(header->prefix_bytes(), header->length);
  if (!open_blocks(*header, view, 0, value, core.options.cipher)) return std::nullopt;
  if (!clamp_range(offset, length, header->length).ok()) return std::nullopt;
  return StoredValue{*header, buffer.slice(header->prefix_bytes() + offset, length)};
}

Task<Result<StoredValue>> read_value(StoreCore& core, std::shared_ptr<Segment> segment, Id id, Location location,
                                     std::uint64_t offset, std::uint64_t length) {
  std::shared_ptr<File> file = core.files.opened(*segment);
  if (!file) {
    CO_ASSIGN_OR_RETURN(file, co_await core.files.open(segment));
  }
  if (offset < kChunkCheckBlock || location.length_hint() <= kWholeBytes)
    co_return co_await read_from_start(core, std::move(segment), std::move(file), id, location, offset, length);
  co_return co_await read_range(core, std::move(segment), std::move(file), id, location, offset, length);
}

Task<Result<RecordHeader>> read_header(StoreCore& core, std::shared_ptr<Segment> segment, Id id, Location location) {
  CO_ASSIGN_OR_RETURN(std::shared_ptr<File> file, co_await core.files.open(segment));
  ByteVector prefix(value_prefix_bytes(location.length_hint(), core.encrypted()));
  // Retry once, since the read error may be transient.
  for (int attempt = 0; attempt < 2; ++attempt) {
    auto got = co_await file->read_at(location.offset(), MutableBytes(prefix));
    if (got.is(Code::io_error) && attempt == 0) continue;
    if (!got.ok()) co_return std::move(got).error();
    std::optional<RecordHeader> header = decode_value_of(core, *segment, id, ByteView(prefix).first(*got));
    if (header) co_return *header;
  }
  co_return damage("the record header is damaged");
}

}  // namespace vnetfs::wal::values

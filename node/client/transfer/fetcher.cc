#include "node/client/transfer/fetcher.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include "base/decrease.h"
#include "base/pending_result.h"
#include "base/task_group.h"
#include "node/client/transfer/file_reader.h"
#include "node/model/protocol/kill_points.h"
#include "node/model/schema/content_attributes.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kExtentsAtOnce = 64;
constexpr std::size_t kSlotsMax = 1024;

std::uint64_t end_of_range(std::uint64_t size, const FetchOptions& options) {
  if (options.offset >= size) return options.offset;
  return options.offset + std::min(options.length, size - options.offset);
}

// Decides how much a fetch with shared memory reads ahead: more than its reservation only while the sink keeps up.
class FetchMemory {
 public:
  FetchMemory(Env& env, TransferMemory* memory) : env_(env), memory_(memory) {}

  // How many of the bytes may be read now; none only while others have not been written.
  std::uint64_t admit(std::uint64_t wanted) {
    const std::uint64_t piece = FetchOptions::kNarrowWindow / (lag_ > kLagTolerated ? 2 : 1);
    if (!may_hold(held_ + wanted)) wanted = held_ == 0 ? piece : 0;
    held_ += wanted;
    return wanted;
  }

  void note_written(std::uint64_t bytes, Instant begun) {
    decrease(held_, bytes);
    written_ += bytes;
    const Duration allowed = Duration(seconds(1)) * static_cast<std::int64_t>(bytes) / kFastRate;
    lag_ = std::clamp<Duration>(lag_ + (env_.now() - begun) - allowed, Duration(0), kLagMax);
    if (memory_) memory_->try_hold(held_, TransferMemory::Term::brief);
  }

  std::uint64_t held() const { return held_; }

 private:
  static constexpr std::int64_t kFastRate = 2 * kMiB;  // bytes per second
  static constexpr Duration kLagTolerated = milliseconds(250), kLagMax = seconds(4);
  // So much can vanish in the buffers of sockets and proxies, however slow the client is.
  static constexpr std::uint64_t kBufferedMax = 16 * kMiB;

  bool may_hold(std::uint64_t bytes) {
    if (!memory_ || bytes <= FetchOptions::kNarrowWindow) return true;
    if (lag_ > kLagTolerated) return false;
    if (written_ >= kBufferedMax) return memory_->try_hold(bytes, TransferMemory::Term::brief);
    return bytes <= kChunkSizeMax && memory_->try_hold(bytes, TransferMemory::Term::unknown);
  }

  Env& env_;
  TransferMemory* const memory_;
  std::uint64_t held_ = 0, written_ = 0;
  Duration lag_{0};  // of the sink, behind kFastRate
};

// A part of the file that is being read; parts are written to the sink in order.
struct FetchSlot {
  explicit FetchSlot(Loop& loop) : filled(loop) {}
  chunker::FileExtent placed;
  std::uint64_t from = 0, count = 0;  // of the extent
  PendingResult<Buffers> filled;
};

Task<void> fill_slot(Env& env, ChunkReader& reader, FetchSlot& slot) {
  auto bytes = co_await reader.read_buffers(slot.placed.extent, slot.placed.offset, slot.from, slot.count);
  kill_point(env, kill_points::kClientRead);
  slot.filled.set(std::move(bytes));
}

Task<Status> write_slot(Env& env, FetchSlot& slot, ByteSink& sink, FetchMemory& memory) {
  CO_ASSIGN_OR_RETURN(Buffers buffers, co_await slot.filled.wait());
  std::uint64_t offset = slot.placed.offset + slot.from;
  if (slot.placed.extent.is_hole()) co_return co_await sink.hole(offset, slot.count);
  const Instant begun = env.now();
  for (Buffer& buffer : buffers) {
    const std::uint64_t at = std::exchange(offset, offset + buffer.size());
    CO_RETURN_IF_ERROR(co_await sink.write(at, std::move(buffer)));
  }
  memory.note_written(slot.count, begun);
  co_return Status();
}

constexpr std::uint64_t kPatchedPart = 4 * kMiB;
constexpr std::size_t kPatchedPartsAtOnce = 8;

struct PatchedPart {
  explicit PatchedPart(Loop& loop) : bytes(loop) {}
  std::uint64_t offset = 0, length = 0;
  PendingResult<Buffer> bytes;
};

Task<void> read_patched(FileReader& reader, PatchedPart& part) {
  auto bytes = co_await reader.read(part.offset, part.length);
  part.bytes.set(std::move(bytes));
}

Error as_read_error(const Error& of_seek) {
  return of_seek.is(Code::stale) ? Error(Code::not_found, std::string(of_seek.message())) : of_seek;
}

// Knows where a fetch that has failed could go on.
class ResumableSink final : public ByteSink {
 public:
  ResumableSink(ByteSink& sink, std::uint64_t offset) : sink_(sink), next_(offset) {}

  Task<Status> write(std::uint64_t offset, Buffer bytes) override {
    const std::uint64_t end = offset + bytes.size();
    return advance_to(end, sink_.write(offset, std::move(bytes)));
  }
  Task<Status> hole(std::uint64_t offset, std::uint64_t length) override {
    return advance_to(offset + length, sink_.hole(offset, length));
  }
  // Empty if the sink itself has failed.
  std::optional<std::uint64_t> next() const { return next_; }

 private:
  Task<Status> advance_to(std::uint64_t end, Task<Status> writing) {
    next_.reset();
    CO_RETURN_IF_ERROR(co_await std::move(writing));
    next_ = end;
    co_return Status();
  }

  ByteSink& sink_;
  std::optional<std::uint64_t> next_;
};

// A compaction or a repacking has moved the same bytes into other chunks.
bool was_reorganized(const Inode& before, const Inode& now) {
  const bool same_bytes = now.id == before.id && now.size == before.size && now.etag == before.etag;
  return same_bytes && now.manifest && now.manifest->etag != before.manifest->etag;
}

}  // namespace

Task<Status> Fetcher::fetch(OpenedFile file, ByteSink& sink, FetchOptions options) {
  if (file.inode.type == FileType::directory) co_return Code::is_directory;
  if (!options.accept_ciphertext) CO_RETURN_IF_ERROR(check_plaintext(file.inode));
  const std::uint64_t end = end_of_range(file.inode.size, options);
  const std::uint64_t asked = options.offset;
  if (asked >= end) co_return Status();
  if (!file.inode.manifest) {
    if (!file.content) co_return Error(Code::internal, "the content of a small file is missing from the response");
    if (end > file.content->size())
      co_return Error(Code::damaged, "the content of a small file is shorter than its recorded size");
    Buffer range = Buffer::copy_of(ByteView(*file.content).subspan(asked, end - asked));
    co_return co_await sink.write(asked, std::move(range));
  }
  if (options.memory) options.read.keep_chunks = false;
  ResumableSink resumable(sink, asked);
  while (true) {
    Task<Status> fetching = file.inode.patched ? fetch_patched(file, resumable, *resumable.next(), end, options)
                                               : fetch_extents(file, resumable, *resumable.next(), end, options);
    const Status fetched = co_await std::move(fetching);
    const bool may_have_moved = (file.inode.patched || !file.inode.stored_whole) && !file.path.empty();
    if (fetched.ok() || fetched.is(Code::cancelled) || !resumable.next() || !may_have_moved) co_return fetched;
    auto present = co_await files_.open(file.path, options.record_timeout);
    if (present.is(Code::cancelled)) co_return Code::cancelled;
    if (!present.ok() || !was_reorganized(file.inode, present->inode)) co_return fetched;
    file = std::move(*present);
  }
}

Task<Status> Fetcher::fetch_extents(const OpenedFile& file, ByteSink& sink, std::uint64_t asked, std::uint64_t end,
                                    const FetchOptions& options) {
  ChunkReader reader(env_, files_, holders_, options.read, ReadFile(file));
  chunker::ManifestReader manifest(reader, *file.inode.manifest);
  std::deque<std::unique_ptr<FetchSlot>> slots;
  std::deque<chunker::FileExtent> extents;
  FetchMemory memory(env_, options.memory);
  std::uint64_t found_to = asked;
  Status status;
  TaskGroup group(env_.loop());
  while (status.ok() && (asked < end || !slots.empty())) {
    if (extents.empty() && found_to < end) {
      auto found = co_await manifest.find(found_to, end - found_to, kExtentsAtOnce);
      if (!found.ok()) status = found.error();
      if (!status.ok()) break;
      co_await reader.prefetch(found->extents);
      extents.assign(found->extents.begin(), found->extents.end());
      found_to = found->covered_to;
    }
    const std::size_t window = holders_.window(net::Direction::receive, options.window_bytes);
    bool free_space = slots.empty() || (memory.held() < window && slots.size() < kSlotsMax);
    const std::uint64_t extent_end = extents.empty() ? asked : extents.front().offset + extents.front().extent.length;
    std::uint64_t count = free_space ? std::min(end, extent_end) - asked : 0;
    if (count > 0 && !extents.front().extent.is_hole()) count = memory.admit(count);
    if (count > 0) {
      auto slot = std::make_unique<FetchSlot>(env_.loop());
      slot->placed = extents.front();
      slot->from = asked - slot->placed.offset;
      slot->count = count;
      asked += count;
      if (asked == extent_end) extents.pop_front();
      if (slot->placed.extent.is_hole()) {
        slot->filled.set(Buffers());
      } else {
        group.spawn(fill_slot(env_, reader, *slot));
      }
      slots.push_back(std::move(slot));
      continue;
    }
    if (slots.empty()) {
      status = Error(Code::damaged, "the manifest ends before the end of the file");
      break;
    }
    status = co_await write_slot(env_, *slots.front(), sink, memory);
    if (status.ok()) slots.pop_front();
  }
  co_await group.stop();
  co_return status;
}

Task<Status> Fetcher::fetch_patched(const OpenedFile& file, ByteSink& sink, std::uint64_t at, std::uint64_t end,
                                    const FetchOptions& options) {
  FileReader reader(env_, files_, holders_, file, options.read);
  FetchMemory memory(env_, options.memory);
  std::deque<std::unique_ptr<PatchedPart>> parts;
  std::uint64_t hole_at = at;  // the end of the data that is being read
  Status status;
  TaskGroup group(env_.loop());
  while (status.ok() && (at < end || !parts.empty())) {
    const std::size_t window = holders_.window(net::Direction::receive, kPatchedPartsAtOnce * kPatchedPart);
    const bool reads = at < end && parts.size() * kPatchedPart < window && at < hole_at;
    const std::uint64_t length = reads ? memory.admit(std::min(kPatchedPart, std::min(end, hole_at) - at)) : 0;
    if (length > 0) {
      PatchedPart& part = *parts.emplace_back(std::make_unique<PatchedPart>(env_.loop()));
      part.offset = at;
      part.length = length;
      at += part.length;
      group.spawn(read_patched(reader, part));
      continue;
    }
    if (!parts.empty()) {
      auto bytes = co_await parts.front()->bytes.wait();
      if (!bytes.ok()) status = bytes.error();
      const Instant begun = env_.now();
      if (bytes.ok()) status = co_await sink.write(parts.front()->offset, std::move(*bytes));
      memory.note_written(parts.front()->length, begun);
      if (status.ok()) parts.pop_front();
      continue;
    }
    auto data = co_await reader.find_data(at);
    if (!data.ok() && !data.is(Code::not_found)) status = as_read_error(data.error());
    if (!status.ok()) break;
    const std::uint64_t data_at = data.ok() ? std::min(*data, end) : end;
    if (data_at > at) status = co_await sink.hole(at, data_at - at);
    at = data_at;
    if (at == end || !status.ok()) break;
    auto hole = co_await reader.find_hole(at);
    if (!hole.ok()) status = as_read_error(hole.error());
    if (hole.ok()) hole_at = *hole;
  }
  co_await group.stop();
  co_return status;
}

Task<Result<Inode>> Fetcher::fetch(std::string path, ByteSink& sink, FetchOptions options) {
  CO_ASSIGN_OR_RETURN(OpenedFile file, co_await files_.open(path, options.record_timeout));
  kill_point(env_, kill_points::kClientOpened);
  Inode inode = file.inode;
  const Status fetched = co_await fetch(std::move(file), sink, options);
  if (fetched.is(Code::not_found)) {
    const auto present = co_await files_.open(std::move(path), options.record_timeout);
    if (present.ok() && present->inode.etag != inode.etag)
      co_return Error(Code::not_found, std::string(kChangedWhileFetched));
  }
  CO_RETURN_IF_ERROR(fetched);
  co_return inode;
}

}  // namespace vnetfs::node

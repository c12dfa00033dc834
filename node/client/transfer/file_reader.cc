#include "node/client/transfer/file_reader.h"

#include <algorithm>

#include "base/bounded_tasks.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kExtentsPerLookup = 256;
constexpr std::size_t kReadsAtOnce = 16;
// For the manifest nodes of a reader without a shared cache.
constexpr std::size_t kOwnNodeBytes = 4 * kMiB;
// Fetching so many replaced bytes costs less than another request.
constexpr std::uint64_t kSkippedBytesMax = 64 * kKiB;
// A reader asks for a compaction after a request for this share of the log's entries, and at least so many.
constexpr std::size_t kReportedDetoursShare = 8, kReportedDetoursMin = 256;
constexpr Duration kReportTimeout = seconds(2);

std::uint64_t place_in_chunk(const FilePart& part) { return part.stored.extent.chunk_offset + part.from; }

// How many of the parts one request fetches. They are in the order of their chunks, and of their places in these.
std::size_t run_length(std::span<const FilePart> parts) {
  std::size_t count = 1;
  for (; count < parts.size(); ++count) {
    const FilePart &last = parts[count - 1], &next = parts[count];
    const std::uint64_t end = place_in_chunk(last) + last.length;
    const bool near = place_in_chunk(next) >= end && place_in_chunk(next) <= end + kSkippedBytesMax;
    if (next.stored.extent.chunk != last.stored.extent.chunk || !near) break;
  }
  return count;
}

Result<Patches> patches_of(const OpenedFile& file) {
  if (!file.inode.patched) return Patches();
  if (!file.content) return Error(Code::internal, "the small changes of a file are missing from the response");
  return Patches::decode(*file.content);
}

}  // namespace

FileReader::FileReader(Env& env, MetadataClient& files, ChunkHolders& holders, OpenedFile file, ReadOptions options)
    : env_(env),
      files_(files),
      file_(std::move(file)),
      patches_(patches_of(file_)),
      chunks_(env, files, holders, options, ReadFile(file_)),
      nodes_(chunks_, options.cache != nullptr ? 0 : kOwnNodeBytes) {
  if (file_.inode.patched) file_.content.reset();
  if (file_.inode.manifest && patches_.ok())
    extents_.emplace(env.loop(), chunks_, nodes_, *file_.inode.manifest, patches_->log);
}

Task<Result<std::vector<FilePart>>> FileReader::find(std::uint64_t begin, std::uint64_t end, std::size_t max) {
  if (!patches_.ok()) co_return patches_.error();
  co_return co_await extents_->find(begin, end, max);
}

Task<Status> FileReader::fill_run(std::span<const FilePart> run, std::uint64_t offset, MutableBytes into) {
  const FilePart& first = run.front();
  chunker::Extent all = first.extent();
  all.length = place_in_chunk(run.back()) + run.back().length - all.chunk_offset;
  const bool in_one_extent =
      std::ranges::all_of(run, [&first](const FilePart& part) { return part.stored == first.stored; });
  auto reading = in_one_extent ? chunks_.read(first.stored.extent, first.stored.offset, first.from, all.length)
                               : chunks_.read_across(all, first.stored.offset + first.from);
  const Result<Buffer> bytes = co_await std::move(reading);
  if (bytes.is(Code::permission_denied) && !in_one_extent) {
    BoundedTasks tasks(env_.loop(), kReadsAtOnce);
    for (const FilePart& part : run) co_await tasks.start(fill_run(std::span(&part, 1), offset, into));
    co_return co_await tasks.join();
  }
  CO_RETURN_IF_ERROR(bytes);
  for (const FilePart& part : run)
    std::ranges::copy(bytes->view().subspan(place_in_chunk(part) - all.chunk_offset, part.length),
                      into.subspan(part.offset - offset).begin());
  co_return Status();
}

Task<Status> FileReader::fill(std::vector<FilePart> parts, std::uint64_t offset, MutableBytes into) {
  for (const FilePart& part : parts)
    if (part.is_hole()) std::ranges::fill(into.subspan(part.offset - offset, part.length), std::uint8_t(0));
  std::erase_if(parts, std::mem_fn(&FilePart::is_hole));
  std::ranges::stable_sort(
      parts, {}, [](const FilePart& part) { return std::pair(part.stored.extent.chunk, place_in_chunk(part)); });
  BoundedTasks tasks(env_.loop(), kReadsAtOnce);
  std::size_t detours = 0;
  for (std::span<const FilePart> rest(parts); !rest.empty();) {
    const std::span<const FilePart> run = rest.first(run_length(rest));
    if (run.front().logged && run.size() < parts.size()) ++detours;
    co_await tasks.start(fill_run(run, offset, into));
    rest = rest.subspan(run.size());
  }
  CO_RETURN_IF_ERROR(co_await tasks.join());
  if (detours > 0) co_await note_detours(detours);
  co_return Status();
}

Task<void> FileReader::note_detours(std::size_t count) {
  const std::size_t enough = std::max(kReportedDetoursMin, patches_->log->entries() / kReportedDetoursShare);
  const bool reaches = detours_ < enough && detours_ + count >= enough;
  detours_ += count;
  if (reaches && !file_.path.empty()) (void)(co_await files_.report_scattered(file_.path, kReportTimeout)).ok();
}

Task<Result<Buffer>> FileReader::read(std::uint64_t offset, std::uint64_t length) {
  if (file_.inode.type == FileType::directory) co_return Code::is_directory;
  if (offset >= file_.inode.size || length == 0) co_return Buffer();
  const std::uint64_t count = std::min(length, file_.inode.size - offset);
  if (count > kReadMax) co_return Error(Code::too_large, "the range is too large for a single read");
  if (!file_.inode.manifest) {
    if (!file_.content || file_.content->size() != file_.inode.size)
      co_return Error(Code::damaged, "the content of a small file does not match its recorded size");
    co_return Buffer::copy_of(ByteView(*file_.content).subspan(offset, count));
  }
  if (!patches_.ok()) co_return patches_.error();
  const std::uint64_t end = offset + count;
  std::vector<FilePart> parts;
  if (!patches_->cover(offset, count)) {
    CO_ASSIGN_OR_RETURN(parts, co_await find(offset, end, SIZE_MAX));
  }
  const bool whole = parts.size() == 1 && !parts.front().is_hole();
  if (whole && patches_->next(offset) >= end) {
    const FilePart& part = parts.front();
    co_return co_await chunks_.read(part.stored.extent, part.stored.offset, part.from, count);
  }
  Buffer out = Buffer::allocate(count);
  MutableBytes into = out.writable();
  CO_RETURN_IF_ERROR(co_await fill(std::move(parts), offset, into));
  patches_->apply(offset, into);
  co_return out;
}

Task<Result<std::uint64_t>> FileReader::seek_extent(std::uint64_t offset, bool hole) {
  const std::uint64_t size = file_.inode.size;
  for (std::uint64_t at = offset; at < size;) {
    const auto parts = co_await find(at, size, kExtentsPerLookup);
    if (parts.is(Code::not_found))
      co_return Error(Code::stale, "the chunks of the file were replaced since it was opened");
    if (!parts.ok()) co_return parts.error();
    for (const FilePart& part : *parts)
      if (part.is_hole() == hole) co_return part.offset;
    at = parts->back().offset + parts->back().length;
  }
  co_return size;
}

Task<Result<std::uint64_t>> FileReader::seek(std::uint64_t offset, bool hole) {
  const std::uint64_t size = file_.inode.size;
  if (offset >= size) co_return Error(Code::not_found, "the offset is beyond the end of the file");
  if (!file_.inode.manifest) co_return hole ? size : offset;
  if (!patches_.ok()) co_return patches_.error();
  std::uint64_t at = offset;
  while (at < size) {
    CO_ASSIGN_OR_RETURN(const std::uint64_t found, co_await seek_extent(at, hole));
    at = hole ? patches_->end_at(found) : std::min(found, patches_->next(at));
    if (!hole || at == found) break;
  }
  if (!hole && at >= size) co_return Error(Code::not_found, "there is no data from this offset on");
  co_return std::min(at, size);
}

}  // namespace vnetfs::node

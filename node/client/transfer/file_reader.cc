#include "node/client/transfer/file_reader.h"

#include <algorithm>

#include "base/bounded_tasks.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kExtentsPerLookup = 256;
constexpr std::size_t kReadsAtOnce = 16;
// For the manifest nodes of a reader without a shared cache.
constexpr std::size_t kOwnNodeBytes = 4 * kMiB;

Result<Patches> patches_of(const OpenedFile& file) {
  if (!file.inode.patched) return Patches();
  if (!file.content) return Error(Code::internal, "the small changes of a file are missing from the response");
  return Patches::decode(*file.content);
}

}  // namespace

FileReader::FileReader(Env& env, MetadataClient& files, ChunkHolders& holders, OpenedFile file, ReadOptions options)
    : env_(env),
      file_(std::move(file)),
      patches_(patches_of(file_)),
      chunks_(env, files, holders, options, ReadFile(file_)),
      nodes_(chunks_, options.cache != nullptr ? 0 : kOwnNodeBytes) {
  if (file_.inode.manifest && patches_.ok())
    extents_.emplace(env.loop(), chunks_, nodes_, *file_.inode.manifest, patches_->log);
}

Task<Result<std::vector<FilePart>>> FileReader::find(std::uint64_t begin, std::uint64_t end, std::size_t max) {
  if (!patches_.ok()) co_return patches_.error();
  co_return co_await extents_->find(begin, end, max);
}

Task<Status> FileReader::fill(chunker::FileExtent placed, std::uint64_t from, MutableBytes into) {
  CO_ASSIGN_OR_RETURN(const Buffer bytes, co_await chunks_.read(placed.extent, placed.offset, from, into.size()));
  std::copy_n(bytes.data(), into.size(), into.begin());
  co_return Status();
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
  BoundedTasks tasks(env_.loop(), kReadsAtOnce);
  for (const FilePart& part : parts) {
    MutableBytes space = into.subspan(part.offset - offset, part.length);
    if (part.is_hole()) {
      std::ranges::fill(space, std::uint8_t(0));
      continue;
    }
    co_await tasks.start(fill(part.stored, part.from, space));
  }
  CO_RETURN_IF_ERROR(co_await tasks.join());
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

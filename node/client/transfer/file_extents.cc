#include "node/client/transfer/file_extents.h"

#include <algorithm>

#include "base/bounded_tasks.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kLogExtentsPerLookup = 1024, kIndexBlocksAtOnce = 16;

// The beginning of the range, as far as it is in this extent.
FilePart part_in(const chunker::FileExtent& stored, const LogIndex::Range& range) {
  FilePart part;
  part.offset = range.offset;
  part.stored = stored;
  part.from = range.stored.value_or(0) - stored.offset;
  part.length = std::min(range.length, stored.extent.length - part.from);
  part.logged = range.logged;
  return part;
}

}  // namespace

Task<Result<std::vector<chunker::FileExtent>>> extents_behind(chunker::NodeSource& nodes, chunker::Manifest manifest,
                                                              std::uint64_t offset) {
  const std::uint64_t size = manifest.size;
  chunker::ManifestReader reader(nodes, std::move(manifest));
  std::vector<chunker::FileExtent> all;
  for (std::uint64_t at = offset; at < size;) {
    CO_ASSIGN_OR_RETURN(chunker::ExtentLookup found, co_await reader.find(at, size - at, kLogExtentsPerLookup));
    all.insert(all.end(), found.extents.begin(), found.extents.end());
    at = found.covered_to;
  }
  if (all.empty()) co_return all;
  const std::uint64_t before = offset - all.front().offset;
  all.front().extent = all.front().extent.part(before, all.front().extent.length - before);
  all.front().offset = offset;
  co_return all;
}

Task<Status> FileExtents::read_block(IndexBlock block, ByteVector& bytes) {
  while (bytes.size() < block.length) {
    const std::uint64_t at = log_->offset_of(block.position) + bytes.size();
    const chunker::FileExtent stored = *extent_from(logged_, at);
    if (stored.extent.is_hole()) co_return Error(Code::damaged, "the index of a file's write log is missing");
    const std::uint64_t from = at - stored.offset;
    const std::uint64_t count = std::min(block.length - bytes.size(), stored.extent.length - from);
    CO_ASSIGN_OR_RETURN(const Buffer read, co_await chunks_.read(stored.extent, stored.offset, from, count));
    bytes.insert(bytes.end(), read.view().begin(), read.view().end());
  }
  co_return Status();
}

Task<Status> FileExtents::load_index() {
  if (!log_) {
    WriteLog none{.base = manifest_.size};
    index_.emplace(none, manifest_.size);
    co_return Status();
  }
  CO_ASSIGN_OR_RETURN(const Permit lock, co_await loading_.acquire(1));
  if (index_) co_return Status();
  CO_RETURN_IF_ERROR(validate(*log_, manifest_));
  CO_ASSIGN_OR_RETURN(logged_, co_await extents_behind(nodes_, manifest_, log_->base));
  std::vector<ByteVector> blocks(log_->blocks.size());
  BoundedTasks reads(loop_, kIndexBlocksAtOnce);
  for (std::size_t i = 0; i < blocks.size(); ++i) co_await reads.start(read_block(log_->blocks[i], blocks[i]));
  CO_RETURN_IF_ERROR(co_await reads.join());
  LogIndex index(*log_, manifest_.size);
  for (const ByteVector& block : blocks) CO_RETURN_IF_ERROR(index.add_block(block));
  CO_RETURN_IF_ERROR(index.add(log_->recent));
  index_.emplace(std::move(index));
  co_return Status();
}

Task<Result<const LogIndex*>> FileExtents::index() {
  if (!index_) CO_RETURN_IF_ERROR(co_await load_index());
  co_return &*index_;
}

Task<Result<std::vector<FilePart>>> FileExtents::find(std::uint64_t begin, std::uint64_t end, std::size_t max) {
  if (!index_) CO_RETURN_IF_ERROR(co_await load_index());
  // A reader of its own, since its calls must not overlap.
  chunker::ManifestReader manifest(nodes_, manifest_);
  std::vector<chunker::FileExtent> placed;  // found last in the manifest
  std::vector<FilePart> parts;
  while (begin < end && parts.size() < max) {
    const LogIndex::Range range = index_->find(begin, end);
    if (range.stored && !range.logged && extent_from(placed, begin) == placed.end()) {
      CO_ASSIGN_OR_RETURN(chunker::ExtentLookup found, co_await manifest.find(begin, range.length, max - parts.size()));
      placed = std::move(found.extents);
    }
    chunker::FileExtent stored{.extent = chunker::Extent::hole(range.length)};
    if (range.stored) stored = *extent_from(range.logged ? logged_ : placed, *range.stored);
    parts.push_back(part_in(stored, range));
    begin += parts.back().length;
  }
  co_return parts;
}

}  // namespace vnetfs::node

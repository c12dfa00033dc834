#include "tools/salvage/file_assembler.h"

#include <algorithm>
#include <map>

#include "node/model/schema/patches.h"

namespace vnetfs::salvage {

namespace {

constexpr std::size_t kRangesShown = 16;

// "bytes 0-65535, 131072-196607 are missing"
std::string missing_text(std::vector<ByteRange> ranges) {
  std::ranges::sort(ranges);
  std::vector<ByteRange> joined;
  for (const ByteRange& range : ranges) {
    if (joined.empty() || joined.back().offset + joined.back().length < range.offset)
      joined.push_back({range.offset, 0});
    joined.back().length = range.offset + range.length - joined.back().offset;
  }
  std::string text = "bytes";
  for (std::size_t i = 0; i < std::min(joined.size(), kRangesShown); ++i)
    text += (i == 0 ? " " : ", ") + std::to_string(joined[i].offset) + "-" +
            std::to_string(joined[i].offset + joined[i].length - 1);
  if (joined.size() > kRangesShown) text += " and " + std::to_string(joined.size() - kRangesShown) + " more ranges";
  return text + " are missing";
}

// Adds what these ordered extents of a manifest have of a range, with its offsets in the file, and notes the gaps.
void place_range(const std::vector<chunker::FileExtent>& stored, const node::LogIndex::Range& range,
                 std::vector<chunker::FileExtent>& placed, std::vector<ByteRange>& missing) {
  const std::uint64_t begin = *range.stored, end = begin + range.length;
  std::uint64_t at = begin;
  for (auto each = node::extent_from(stored, begin); each != stored.end() && each->offset < end; ++each) {
    if (each->offset > at) missing.push_back(ByteRange{range.offset + (at - begin), each->offset - at});
    at = std::max(at, each->offset);
    const std::uint64_t count = std::min(end, each->offset + each->extent.length) - at;
    placed.push_back(chunker::FileExtent{range.offset + (at - begin), each->extent.part(at - each->offset, count)});
    at += count;
  }
  if (at < end) missing.push_back(ByteRange{range.offset + (at - begin), end - at});
}

}  // namespace

// One file in chunks.
struct FileAssembler::Job {
  Job(Loop& loop, ContentSink* file) : to(file), tasks(loop) {}
  ContentSink* const to;
  std::vector<ByteRange> missing;
  // If set, the extents of the manifest are collected here instead of being written.
  std::optional<std::vector<chunker::FileExtent>> collected;
  bool has_data = false;
  Status written;
  TaskGroup tasks;
};

Task<ChunkContent> FileAssembler::read(ChunkId chunk) {
  ChunkContent content = co_await chunks_.read(env_, chunk);
  for (Damage& damage : content.damage) damage_.add(std::move(damage));
  if (content.bytes.empty() || !content.missing.empty()) {
    const Buffer stored = co_await tiers_.read(chunk, damage_);
    if (!stored.empty()) content = ChunkContent{verified_content(chunk, stored, false)};
  }
  progress_.moved(content.bytes.size());
  co_return content;
}

Task<Result<Outcome>> FileAssembler::write_file(const node::Inode& inode, Result<ByteVector> record, ContentSink* to,
                                                bool lacks_edits) {
  Outcome outcome{.size = inode.size};
  if (inode.small()) {
    if (!record.ok()) co_return Outcome{State::lost, inode.size, std::string(record.error().message())};
    if (to != nullptr) CO_RETURN_IF_ERROR(co_await to->write_small(*record));
    progress_.moved(record->size());
    co_return outcome;
  }
  if (!chunker::validate(*inode.manifest).ok()) co_return Outcome{State::lost, inode.size, "its manifest is invalid"};
  Job job(env_.loop(), to);
  Result<node::Patches> patches = node::Patches();
  if (inode.patched) patches = record.ok() ? node::Patches::decode(*record) : Result<node::Patches>(Code::damaged);
  if (patches.ok() && patches->log && !validate(*patches->log, *inode.manifest).ok()) patches = Code::damaged;
  Result<bool> complete = patches.ok();
  if (!patches.ok()) patches = node::Patches();
  if (patches->has_logged()) {
    complete = co_await write_with_log(job, inode, *patches->log);
  } else {
    const Status started = co_await write_records(job, inode.manifest->level, inode.manifest->records, 0);
    if (!started.ok()) complete = started.error();
  }
  co_await job.tasks.join();
  if (!complete.ok()) co_return complete.error();
  CO_RETURN_IF_ERROR(job.written);
  if (!job.missing.empty()) outcome.detail = missing_text(std::move(job.missing));
  // With a write log, they can have any size.
  if (!*complete || lacks_edits)
    outcome.detail += (outcome.detail.empty() ? "" : "; ") + std::string("recent changes are missing");
  if (to != nullptr) CO_RETURN_IF_ERROR(to->write_patches(*patches));
  job.has_data = job.has_data || !patches->empty();
  if (!outcome.detail.empty()) outcome.state = job.has_data ? State::partial : State::lost;
  co_return outcome;
}

// Nothing unless all of the range can be read.
Task<ByteVector> FileAssembler::read_range(const std::vector<chunker::FileExtent>& extents, ByteRange range) {
  std::vector<chunker::FileExtent> parts;
  std::vector<ByteRange> missing;
  place_range(extents, node::LogIndex::Range{0, range.length, range.offset, true}, parts, missing);
  ByteVector bytes;
  for (const chunker::FileExtent& part : parts) {
    const chunker::Extent& extent = part.extent;
    const ChunkContent content = co_await read(extent.chunk);
    if (!content.missing.empty() || extent.chunk_offset + extent.length > content.bytes.size()) break;
    const ByteView used = content.bytes.view().subspan(extent.chunk_offset, extent.length);
    bytes.insert(bytes.end(), used.begin(), used.end());
  }
  if (bytes.size() != range.length) bytes.clear();
  co_return bytes;
}

Task<Result<bool>> FileAssembler::write_with_log(Job& job, const node::Inode& inode, node::WriteLog log) {
  job.collected.emplace();
  CO_RETURN_IF_ERROR(co_await write_records(job, inode.manifest->level, inode.manifest->records, 0));
  const std::vector<chunker::FileExtent> stored = *std::exchange(job.collected, std::nullopt);
  job.missing.clear();  // those are offsets in the manifest
  node::LogIndex index(log, inode.manifest->size);
  bool complete = true;
  for (const node::IndexBlock& block : log.blocks) {
    const ByteRange range{log.offset_of(block.position), block.length};
    const ByteVector bytes = co_await read_range(stored, range);
    complete = index.add_block(bytes).ok() && complete;
  }
  complete = index.add(log.recent).ok() && complete;
  std::vector<chunker::FileExtent> placed;
  for (std::uint64_t at = 0; at < inode.size;) {
    const node::LogIndex::Range range = index.find(at, inode.size);
    if (range.stored) place_range(stored, range, placed, job.missing);
    at += range.length;
  }
  CO_RETURN_IF_ERROR(co_await write_all(job, std::move(placed)));
  co_return complete;
}

// Unlike chunker::ManifestReader, it continues behind a node that is lost.
Task<Status> FileAssembler::write_records(Job& job, std::uint8_t level, std::vector<chunker::Record> records,
                                          std::uint64_t offset) {
  std::vector<chunker::FileExtent> extents;
  for (const chunker::Record& record : records) {
    const std::uint64_t at = offset, length = chunker::record_length(level, record);
    offset += length;
    if (level == 0) {
      const chunker::Extent extent = chunker::decode_extent(record).value();
      if (!extent.is_hole()) used_.put(extent.chunk.bytes);
      (job.collected ? *job.collected : extents).push_back(chunker::FileExtent{at, extent});
      continue;
    }
    const ChunkId node = chunker::decode_reference(record)->node;
    const auto below = static_cast<std::uint8_t>(level - 1);
    used_.put(node.bytes);
    const ChunkContent content = co_await read(node);
    auto children = chunker::decode_node(content.bytes, below);
    if (!children.ok() || !content.missing.empty()) {
      job.missing.push_back(ByteRange{at, length});
      continue;
    }
    CO_RETURN_IF_ERROR(co_await write_records(job, below, std::move(*children), at));
  }
  co_return co_await write_all(job, std::move(extents));
}

Task<Status> FileAssembler::write_all(Job& job, std::vector<chunker::FileExtent> extents) {
  std::map<ChunkId, std::vector<chunker::FileExtent>> by_chunk;
  for (const chunker::FileExtent& placed : extents)
    if (!placed.extent.is_hole()) by_chunk[placed.extent.chunk].push_back(placed);
  for (auto& chunk : by_chunk) {
    CO_ASSIGN_OR_RETURN(Permit permit, co_await window_.acquire(1));
    CO_RETURN_IF_ERROR(job.written);
    job.tasks.spawn(write_extents(job, std::move(chunk.second), std::move(permit)));
  }
  co_await job.tasks.join();
  if (job.to == nullptr) co_return Status();
  co_return co_await job.to->add_extents(extents);
}

// Takes extents of the same chunk.
Task<void> FileAssembler::write_extents(Job& job, std::vector<chunker::FileExtent> extents, Permit) {
  const ChunkId chunk = extents.front().extent.chunk;
  bool listed = job.to == nullptr && chunks_.has(chunk);
  if (job.to == nullptr && !listed) listed = co_await tiers_.has(chunk);
  if (job.to != nullptr) listed = co_await job.to->has(chunk);
  if (listed) {
    job.has_data = true;
    co_return;
  }
  const ChunkContent content = co_await read(chunk);
  ContentSink::Extents found;
  for (const chunker::FileExtent& placed : extents) {
    const std::uint64_t from = placed.extent.chunk_offset, end = from + placed.extent.length;
    if (end > content.bytes.size()) {
      job.missing.push_back(ByteRange{placed.offset, end - from});
      continue;
    }
    for (const ByteRange& range : content.missing) {
      const std::uint64_t first = std::max(from, range.offset), last = std::min(end, range.offset + range.length);
      if (first < last) job.missing.push_back(ByteRange{placed.offset + first - from, last - first});
    }
    job.has_data = true;
    found.push_back(placed);
  }
  if (job.to == nullptr || found.empty()) co_return;
  const Status written = co_await job.to->write_chunk(found, content);
  if (job.written.ok()) job.written = written;
}

Task<Result<Outcome>> FileAssembler::write_chunk(ChunkId chunk, ContentSink* to) {
  Outcome outcome;
  if (to == nullptr) co_return outcome;
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await window_.acquire(1));
  const ChunkContent content = co_await read(chunk);
  if (content.bytes.empty()) co_return Outcome{State::lost, 0, "all its copies are damaged"};
  outcome.size = content.bytes.size();
  if (!content.missing.empty()) outcome = Outcome{State::partial, outcome.size, missing_text(content.missing)};
  ContentSink::Extents all(1);
  all.front().extent.chunk = chunk;
  all.front().extent.length = outcome.size;
  CO_RETURN_IF_ERROR(co_await to->write_chunk(all, content));
  co_return outcome;
}

}  // namespace vnetfs::salvage

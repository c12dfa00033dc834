#include "node/server/service/manifest_rewrite.h"

#include <algorithm>

#include "base/bounded_tasks.h"
#include "node/server/service/extent_queue.h"

namespace vnetfs::node {

namespace {

constexpr std::uint64_t kRewrittenBlock = kChunkSizeDefault;
// A request for fewer bytes costs more than their transfer.
constexpr std::uint64_t kFragmentBytesMax = 128 * kKiB;
// A block is read quickly with so many further requests.
constexpr std::size_t kDetoursMax = 32;
// What a file has left in a chunk is moved when it is below this share.
constexpr std::uint64_t kLittleUsedShare = 3;
// These limit the memory.
constexpr std::size_t kCountedChunksMax = 131'072, kCountedAtOnce = 1024, kPendingExtentsMax = 65'536;
constexpr std::size_t kGatheredAtOnce = 16;

bool extent_continues(const chunker::Extent& front, const chunker::Extent& next) {
  if (front.is_hole() || next.is_hole()) return front.is_hole() && next.is_hole();
  return front.chunk == next.chunk && front.chunk_offset + front.length == next.chunk_offset &&
         front.stored_size == next.stored_size && front.compressed == next.compressed;
}

// The parts of a block that interrupt its reading. What remains of an extent between them is not among them, since one
// request fetches it all.
class Fragments {
 public:
  explicit Fragments(const std::vector<FilePart>& parts) {
    for (const FilePart& part : parts)
      if (!part.is_hole()) runs_[run_of(part)] += part.length;
    for (const FilePart& part : parts) {
      if (!part.is_hole()) data_bytes_ += part.length;
      if (!contain(part)) continue;
      ++count_;
      bytes_ += part.length;
      chunks_.insert(part.stored.extent.chunk);
    }
  }

  bool contain(const FilePart& part) const {
    if (part.is_hole()) return false;
    return runs_.at(run_of(part)) < std::min<std::uint64_t>(kFragmentBytesMax, part.stored.extent.stored_size / 2);
  }
  // Whether they are many, and so many thirds of the block.
  bool fill(std::uint64_t thirds) const { return count_ > kDetoursMax && 3 * bytes_ >= thirds * data_bytes_; }
  bool are_spread() const { return chunks_.size() > kDetoursMax; }

 private:
  using Run = std::pair<ChunkId, std::uint64_t>;  // a chunk, and where in the file it would begin
  static Run run_of(const FilePart& part) {
    return {part.stored.extent.chunk, part.offset - part.extent().chunk_offset};
  }

  std::map<Run, std::uint64_t> runs_;  // their bytes
  std::set<ChunkId> chunks_;
  std::uint64_t count_ = 0, bytes_ = 0, data_bytes_ = 0;
};

Task<Status> read_into(FileReader& reader, std::uint64_t offset, MutableBytes into) {
  CO_ASSIGN_OR_RETURN(const Buffer bytes, co_await reader.read(offset, into.size()));
  CHECK(bytes.size() == into.size());
  std::ranges::copy(bytes.view(), into.begin());
  co_return Status();
}

}  // namespace

Task<Status> ManifestRewrite::find_lasting_nodes() {
  const chunker::Manifest& manifest = *reader_.inode().manifest;
  CO_ASSIGN_OR_RETURN(lasting_, co_await nodes_of(nodes_, manifest));
  // Appending replaces the last node of each level.
  chunker::ManifestReader reader(nodes_, manifest);
  for (std::uint8_t level = 0; level < manifest.level; ++level) {
    CO_ASSIGN_OR_RETURN(const auto* last, co_await reader.locate(level, manifest.size));
    lasting_.erase(last->id);
  }
  co_return Status();
}

void ManifestRewrite::build(const chunker::Extent& extent) {
  if (last_ && extent_continues(*last_, extent)) {
    last_->length += extent.length;
    return;
  }
  if (last_) builder_.add(*last_);
  last_ = extent;
}

Task<Status> ManifestRewrite::store_nodes() {
  std::vector<chunker::ManifestNode> nodes = builder_.take_nodes();
  std::erase_if(nodes, [this](const chunker::ManifestNode& node) { return lasting_.contains(node.id); });
  for (const chunker::ManifestNode& node : nodes) nodes_.keep(node.id, node.bytes);
  return run_.add_nodes(std::move(nodes));
}

Task<Status> ManifestRewrite::count_uses() {
  for (std::uint64_t at = 0; at < reader_.inode().size;) {
    CO_ASSIGN_OR_RETURN(const auto parts, co_await reader_.find(at, reader_.inode().size, kCountedAtOnce));
    for (const FilePart& part : parts) {
      const chunker::Extent& extent = part.stored.extent;
      const bool counted = !part.is_hole() && part.length < extent.stored_size && used_.size() < kCountedChunksMax;
      if (counted || used_.contains(extent.chunk)) used_[extent.chunk] += part.length;
    }
    at = parts.back().offset + parts.back().length;
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, milliseconds(1)));
  }
  co_return Status();
}

bool ManifestRewrite::is_little_used(const FilePart& part) const {
  const auto used = used_.find(part.stored.extent.chunk);
  const std::uint64_t share = part.stored.extent.stored_size / kLittleUsedShare;
  return used != used_.end() && std::max(used->second, part.length) < share;
}

// What is read includes the patches of the content record. That does no harm: they stay on top, or go to the log.
Task<Status> ManifestRewrite::flush() {
  ByteVector bytes(gathered_);
  MutableBytes rest(bytes);
  BoundedTasks reads(env_.loop(), kGatheredAtOnce);
  for (const Pending& each : pending_) {
    if (!each.gathered_from) continue;
    co_await reads.start(read_into(reader_, *each.gathered_from, rest.first(each.extent.length)));
    rest = rest.subspan(each.extent.length);
  }
  CO_RETURN_IF_ERROR(co_await reads.join());
  std::vector<chunker::Extent> written;
  MemorySource source(bytes);
  if (!bytes.empty()) CO_RETURN_IF_ERROR(co_await run_.add_stream(ByteVector(), 0, source, 0, &written, nullptr));
  ExtentQueue queue(written);
  for (const Pending& each : pending_) {
    if (!each.gathered_from) build(each.extent);
    if (!each.gathered_from) continue;
    for (const chunker::Extent& extent : queue.take(each.extent.length)) build(extent);
  }
  pending_.clear();
  gathered_ = 0;
  co_return co_await store_nodes();
}

Task<Status> ManifestRewrite::write_anew(std::uint64_t begin, std::uint64_t end) {
  CO_ASSIGN_OR_RETURN(const Buffer bytes, co_await reader_.read(begin, end - begin));
  MemorySource source(bytes.view());
  std::vector<chunker::Extent> written;
  CO_RETURN_IF_ERROR(co_await run_.add_stream(ByteVector(), 0, source, begin, &written, nullptr));
  for (const chunker::Extent& extent : written) pending_.push_back({extent});
  co_return Status();
}

Task<Result<std::uint64_t>> ManifestRewrite::add_block(std::uint64_t begin) {
  const std::uint64_t size = reader_.inode().size;
  CHECK(begin < size);
  const std::uint64_t end = std::min(size, begin - begin % kRewrittenBlock + kRewrittenBlock);
  CO_ASSIGN_OR_RETURN(std::vector<FilePart> parts, co_await reader_.find(begin, end, SIZE_MAX));
  if (parts.size() == 1 && parts.front().is_hole()) {
    CO_ASSIGN_OR_RETURN(parts, co_await reader_.find(begin, size, 1));
    pending_.push_back({parts.front().extent()});
    co_return begin + parts.front().length;
  }
  const Fragments fragments(parts);
  const bool changed = std::ranges::any_of(parts, &FilePart::logged);
  if (changed && (fragments.fill(shared_ ? 2 : 1) || env_.buggify("compaction: write a block anew"))) {
    CO_RETURN_IF_ERROR(co_await write_anew(begin, end));
    co_return end;
  }
  for (const FilePart& part : parts) {
    Pending& next = pending_.emplace_back(Pending{part.extent()});
    const bool scattered = fragments.contain(part) && (part.logged || (changed && fragments.are_spread()));
    if (!scattered && !is_little_used(part)) continue;
    next.gathered_from = part.offset;
    gathered_ += part.length;
  }
  co_return end;
}

Task<Result<chunker::Manifest>> ManifestRewrite::run() {
  CO_RETURN_IF_ERROR(co_await find_lasting_nodes());
  CO_RETURN_IF_ERROR(co_await count_uses());
  for (std::uint64_t at = 0, blocks = 1; at < reader_.inode().size; ++blocks) {
    CO_ASSIGN_OR_RETURN(at, co_await add_block(at));
    if (gathered_ == 0 || gathered_ >= kRewrittenBlock / 2 || pending_.size() >= kPendingExtentsMax)
      CO_RETURN_IF_ERROR(co_await flush());
    // Unchanged blocks of a large file wait for nothing, and would keep other tasks from running.
    if (blocks % 64 == 0) CO_RETURN_IF_ERROR(co_await sleep_for(env_, milliseconds(1)));
  }
  CO_RETURN_IF_ERROR(co_await flush());
  if (last_) builder_.add(*last_);
  chunker::Manifest manifest = builder_.finish();
  CO_RETURN_IF_ERROR(co_await store_nodes());
  CO_RETURN_IF_ERROR(co_await run_.finish());
  co_return manifest;
}

}  // namespace vnetfs::node

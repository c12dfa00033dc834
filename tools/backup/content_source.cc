#include "tools/backup/content_source.h"

#include <algorithm>

#include "base/pool.h"

namespace vnetfs::backup {

Task<Result<node::Piece>> ContentSource::read(MutableBytes into) {
  if (offset_ == entry_.inode.size) co_return node::Piece();
  if (rest_.length == 0) {
    auto advance = [this] { return next_extent(); };
    CO_RETURN_IF_ERROR(co_await env_.pool().run(advance));
    CO_RETURN_IF_ERROR(co_await load_chunks());
  }
  auto work = [this, into] { return read_now(into); };
  co_return co_await env_.pool().run(work);
}

Task<void> ContentSource::load(ChunkId chunk, PendingResult<ByteVector>& content) {
  const auto turn = co_await turns_.acquire(1);
  if (!turn.ok()) co_return content.set(turn.error());
  auto work = [this, chunk] { return repository_.read(ObjectKey{ObjectKind::chunk, chunk}); };
  const Instant begun = env_.now();
  auto loaded = co_await env_.pool().run(work);
  // On the slowest links, several connections overflow the queue, and small requests lose their packets.
  constexpr Duration kSlowLoad = seconds(20), kFastLoad = seconds(6);
  if (env_.now() < begun + kFastLoad) turns_.set_limit(kLoadsAtOnce);
  if (env_.now() > begun + kSlowLoad) turns_.set_limit(1);
  content.set(std::move(loaded));
}

Task<Status> ContentSource::load_chunks() {
  for (std::size_t i = extents_taken_ - 1, end = std::min(extents_.size(), i + kExtentsAhead); i < end; ++i) {
    const ChunkId chunk = extents_[i].chunk;
    if (chunk.is_zero() || chunks_.contains(chunk)) continue;
    if (const auto added = loading_.try_emplace(chunk, env_.loop()); added.second)
      loads_.spawn(load(chunk, added.first->second));
  }
  const auto current = loading_.find(rest_.chunk);
  if (current == loading_.end()) co_return Status();
  CO_ASSIGN_OR_RETURN(ByteVector content, co_await current->second.wait());
  loading_.erase(current);
  chunks_.put(rest_.chunk, std::move(content));
  co_return Status();
}

Result<node::Piece> ContentSource::read_now(MutableBytes into) {
  node::Piece piece;
  const std::uint64_t left = std::min(rest_.length, entry_.inode.size - offset_);
  if (entry_.small() || !rest_.chunk.is_zero()) {
    ASSIGN_OR_RETURN(const ByteView bytes, bytes_of(rest_));
    piece.bytes = std::min<std::uint64_t>(into.size(), left);
    std::copy_n(bytes.begin(), piece.bytes, into.begin());
    rest_.offset += static_cast<std::uint32_t>(piece.bytes);
  } else if (patches_.next(offset_) > offset_) {
    piece.hole = std::min(left, patches_.next(offset_) - offset_);
  } else {
    piece.bytes = std::min<std::uint64_t>({into.size(), left, patches_.end_at(offset_) - offset_});
  }
  if (piece.bytes > 0) patches_.apply(offset_, into.first(piece.bytes));
  offset_ += piece.bytes + piece.hole;
  rest_.length -= piece.bytes + piece.hole;
  return piece;
}

Status ContentSource::next_extent() {
  if (extents_taken_ == extents_.size()) {
    if (lists_taken_ < entry_.extent_lists.size()) {
      const ObjectKey key{ObjectKind::extents, entry_.extent_lists[lists_taken_]};
      ASSIGN_OR_RETURN(const ByteVector list, repository_.read(key));
      ASSIGN_OR_RETURN(extents_, decode_extents(list));
    } else if (lists_taken_ == entry_.extent_lists.size() && !entry_.extents.empty()) {
      extents_ = entry_.extents;
    } else {
      return Error(Code::damaged, "the extents end before the end of the file");
    }
    ++lists_taken_;
    extents_taken_ = 0;
  }
  rest_ = extents_[extents_taken_++];
  return Status();
}

Result<ByteView> ContentSource::bytes_of(const Extent& extent) {
  if (!chunks_.contains(extent.chunk)) {
    const ObjectKey key{entry_.small() ? ObjectKind::small_file : ObjectKind::chunk, extent.chunk};
    ASSIGN_OR_RETURN(ByteVector content, repository_.read(key));
    chunks_.put(extent.chunk, std::move(content));
  }
  const ByteView content = *chunks_.find(extent.chunk);
  if (extent.offset + extent.length > content.size()) return Error(Code::damaged, "a chunk is shorter than its extent");
  return content.subspan(extent.offset, extent.length);
}

}  // namespace vnetfs::backup

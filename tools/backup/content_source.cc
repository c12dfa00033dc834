#include "tools/backup/content_source.h"

#include <algorithm>

namespace vnetfs::backup {

ContentSource::ContentSource(Env& env, const Repository& repository, const Entry& entry)
    : env_(env), repository_(repository), entry_(entry) {
  if (!entry.patches.empty()) patches_ = node::Patches::decode(entry.patches).value();
  if (entry.small()) rest_ = Extent{key_of_small_file(entry.inode.etag).hash, 0, entry.inode.size};
}

Task<Result<node::Piece>> ContentSource::read(MutableBytes into) {
  auto work = [this, into] { return read_now(into); };
  co_return co_await env_.pool().run(work);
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

Result<node::Piece> ContentSource::read_now(MutableBytes into) {
  node::Piece piece;
  if (offset_ == entry_.inode.size) return piece;
  if (rest_.length == 0) RETURN_IF_ERROR(next_extent());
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

}  // namespace vnetfs::backup

#include "node/client/transfer/joined_ranges.h"

#include <algorithm>

#include "node/model/access/chunk_tokens.h"
#include "node/model/protocol/chunk_read_messages.h"

namespace vnetfs::node {

namespace {

constexpr std::uint64_t kReadAtOnce = 8 * kMiB;
constexpr std::size_t kExtentsPerFind = 256;
static_assert(kReadAtOnce <= FileReader::kReadMax);

Error changed_meanwhile() { return Error(Code::stale, "a file has changed while it was read"); }

Task<Result<OpenedFile>> open_range(MetadataClient& files, SourceRange range, Duration timeout) {
  CO_ASSIGN_OR_RETURN(OpenedFile file, co_await files.open(range.path, timeout));
  const bool same = file.inode.type == FileType::regular && file.inode.version == range.version;
  const bool covers = range.offset <= file.inode.size && range.length <= file.inode.size - range.offset;
  if (!same || !covers) co_return changed_meanwhile();
  co_return file;
}

}  // namespace

Task<Result<Piece>> JoinedRanges::read(MutableBytes into) {
  Piece piece;
  while (buffer_.empty()) {
    if (at_ == end_) {
      if (next_ == ranges_.size()) co_return piece;
      const SourceRange& range = ranges_[next_++];
      CO_ASSIGN_OR_RETURN(OpenedFile file, co_await open_range(files_, range, timeout_));
      at_ = range.offset;
      end_ = range.offset + range.length;
      reader_ = std::make_unique<FileReader>(env_, files_, holders_, std::move(file));
      continue;
    }
    auto bytes = co_await reader_->read(at_, std::min(end_ - at_, kReadAtOnce));
    if (bytes.is(Code::not_found) || bytes.is(Code::unreachable)) {
      // A compaction or a repacking may have moved the same bytes into other chunks.
      CO_ASSIGN_OR_RETURN(OpenedFile file, co_await open_range(files_, ranges_[next_ - 1], timeout_));
      if (file.inode.manifest == reader_->inode().manifest) co_return bytes.error();
      reader_ = std::make_unique<FileReader>(env_, files_, holders_, std::move(file));
      continue;
    }
    CO_ASSIGN_OR_RETURN(buffer_, std::move(bytes));
    if (buffer_.empty()) co_return changed_meanwhile();
    at_ += buffer_.size();
  }
  piece.bytes = std::min(into.size(), buffer_.size());
  std::copy_n(buffer_.data(), piece.bytes, into.begin());
  buffer_ = buffer_.slice(piece.bytes, buffer_.size() - piece.bytes);
  co_return piece;
}

Task<Result<chunker::Manifest>> RangeJoiner::join(std::vector<SourceRange> ranges) {
  for (const SourceRange& range : ranges) CO_RETURN_IF_ERROR(co_await add(range));
  CO_RETURN_IF_ERROR(co_await refer());
  chunker::Manifest manifest = builder_.finish();
  CO_RETURN_IF_ERROR(co_await run_.add_nodes(builder_.take_nodes()));
  CO_RETURN_IF_ERROR(co_await run_.finish());
  co_return manifest;
}

Task<Status> RangeJoiner::add(SourceRange range) {
  CO_ASSIGN_OR_RETURN(OpenedFile file, co_await open_range(files_, range, timeout_));
  const bool in_chunks = file.inode.manifest && !file.inode.patched;
  if (in_chunks) co_return co_await add_extents(std::move(file), std::move(range));
  co_return co_await add_bytes(std::move(range));
}

Task<Status> RangeJoiner::add_bytes(SourceRange range) {
  if (range.length == 0) co_return Status();
  std::vector<SourceRange> one(1, range);
  JoinedRanges bytes(env_, files_, holders_, std::move(one), timeout_);
  CO_RETURN_IF_ERROR(co_await run_.add_stream(ByteVector(), 0, bytes, size_, nullptr, &builder_));
  size_ += range.length;
  co_return Status();
}

// A client with limited tokens could not share a part of a chunk again, as when it joins the parts of an upload.
bool RangeJoiner::may_share(const chunker::Extent& extent, bool cut) const {
  std::optional<net::ChunkToken> token;
  if (holders_.tokens() && !extent.is_hole()) token = holders_.tokens()->find(extent.chunk);
  const TokenScope scope = token ? ChunkGrant::of(*token).scope : TokenScope::all;
  return scope == TokenScope::all || (scope == TokenScope::whole && !cut);
}

Task<Status> RangeJoiner::add_extents(OpenedFile file, SourceRange range) {
  ChunkReader nodes(env_, files_, holders_, ReadOptions(), ReadFile(file));
  chunker::ManifestReader manifest(nodes, std::move(*file.inode.manifest));
  const std::uint64_t end = range.offset + range.length;
  SourceRange unshared = range;  // since the last extent that was shared
  unshared.length = 0;
  for (std::uint64_t begin = range.offset; begin < end;) {
    CO_ASSIGN_OR_RETURN(chunker::ExtentLookup found, co_await manifest.find(begin, end - begin, kExtentsPerFind));
    for (const chunker::FileExtent& placed : found.extents) {
      const std::uint64_t from = std::max(begin, placed.offset);
      const std::uint64_t to = std::min(end, placed.offset + placed.extent.length);
      if (!may_share(placed.extent, to - from < placed.extent.length)) {
        unshared.length += to - from;
        continue;
      }
      CO_RETURN_IF_ERROR(co_await add_bytes(unshared));
      unshared.offset = to;
      unshared.length = 0;
      builder_.add(placed.extent.part(from - placed.offset, to - from));
      size_ += to - from;
      const ChunkId& chunk = placed.extent.chunk;
      const bool known = placed.extent.is_hole() || std::ranges::contains(chunks_, chunk);
      if (!known) chunks_.push_back(chunk);
      if (chunks_.size() == kReferredAtOnce) CO_RETURN_IF_ERROR(co_await refer());
    }
    begin = found.covered_to;
    CO_RETURN_IF_ERROR(co_await run_.add_nodes(builder_.take_nodes()));
  }
  co_return co_await add_bytes(std::move(unshared));
}

Task<Status> RangeJoiner::refer() {
  if (chunks_.empty()) co_return Status();
  std::vector<ChunkId> chunks = std::exchange(chunks_, std::vector<ChunkId>());
  Status referred = co_await files_.refer(run_.opened().upload, std::move(chunks), timeout_);
  // The file was replaced since it was opened, or its tokens have expired.
  const bool again = referred.is(Code::not_found) || referred.is(Code::expired);
  if (again) co_return changed_meanwhile();
  co_return referred;
}

}  // namespace vnetfs::node

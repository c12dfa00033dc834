#include "node/client/transfer/chunk_reader.h"

#include <algorithm>

#include "base/hash.h"
#include "base/pool.h"
#include "chunker/blocks.h"
#include "chunker/form.h"
#include "chunker/pack.h"
#include "chunker/unpack.h"
#include "node/client/transfer/chunk_cache.h"
#include "node/client/transfer/disk_cache.h"
#include "node/model/access/chunk_tokens.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/model/schema/manifest_walk.h"
#include "node/model/schema/read_hold.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

namespace {

// After a change of the cluster secret, a holder may refuse a new token until it knows the secret.
constexpr unsigned kRenewalsMax = 20;
constexpr Duration kRenewalPause = milliseconds(200);
// How often the holders are asked again if one was busy, and no other one could provide the chunk.
constexpr unsigned kBusyReadsMax = 4;
// So many ranges of a compressed chunk are read as blocks, before all of it is fetched and kept. Together they
// cost about as much as that.
constexpr unsigned kBlockReadsMax = 32;

bool large_enough_to_code(const chunker::Extent& extent) { return extent.stored_size >= kCodedBytesMin; }

bool suits_blocks(const chunker::Extent& extent, std::uint64_t count) {
  const bool small_part = count > 0 && count <= 4 * chunker::kBlockSize;
  const std::uint64_t size_min = std::max<std::uint64_t>(extent.stored_size, extent.chunk_offset + extent.length);
  return extent.compressed && small_part && size_min > 2 * std::max(count, chunker::kBlockSize);
}

DiskCache* disk_behind(const ChunkCache* cache) { return cache != nullptr ? cache->disk() : nullptr; }

// Names the bytes that a member reads for a layout. A chunk could have the id of the layout itself.
Id content_of_layout(ByteView layout) { return hmac_sha256(as_bytes("layout"), layout); }

// The content of a whole chunk that has been verified.
Result<Buffer> unpack_whole(const ChunkId& chunk, const StoredBytes& whole) {
  const Buffer stored = concatenate(whole.buffers);
  ASSIGN_OR_RETURN(const chunker::ChunkHeader header, chunker::decode_header(stored));
  chunker::FileExtent placed;
  placed.extent.chunk = chunk;
  placed.extent.length = header.plain_size;
  placed.extent.stored_size = static_cast<std::uint32_t>(stored.size());
  placed.extent.compressed = whole.compressed;
  return chunker::unpack(placed, stored, chunker::AlreadyVerified::checksums);
}

Result<ByteVector> node_in(const Result<StoredBytes>& held, const ChunkId& node) {
  if (!held.ok()) return held.error();
  ASSIGN_OR_RETURN(const Buffer plain, unpack_whole(node, *held));
  return to_vector(plain.view());
}

}  // namespace

ReadFile::ReadFile(const OpenedFile& file) : path(file.path) {
  if (file.inode.manifest) manifest = file.inode.manifest->etag;
  if (const auto known = FileLayout::of(file.inode, file.content)) layout = encode(*known);
  const bool in_snapshot = path.contains(kSnapshotsName) && snapshot_path_in(path, 0);
  if (file.inode.manifest && !in_snapshot) changing = file.inode.id;
}

ChunkReader::~ChunkReader() {
  if (hold_timer_) env_.clock().cancel(*hold_timer_);
}

void ChunkReader::hold_later() {
  hold_timer_ = env_.clock().call_at(env_.now() + kReadHoldRenewed, [this] {
    files_.renew_read_hold(*file_.changing);
    hold_later();
  });
}

struct ChunkReader::Plain {
  explicit Plain(Loop& loop) : loading(loop, 1) {}
  Semaphore loading;
  unsigned block_reads = 0;
  std::optional<Result<Buffer>> bytes;  // an error only for those who have waited for it
};

// For renewing tokens: they are not renewed meanwhile.
class ChunkReader::FreshNodes final : public chunker::NodeSource {
 public:
  explicit FreshNodes(ChunkReader& reader) : reader_(reader) {}
  Task<Result<ByteVector>> load(ChunkId node) override {
    WantedBytes wanted{.range = {.chunk = node}};
    auto held = co_await reader_.sources_.read(std::move(wanted));
    if (held.is(Code::expired)) {
      reader_.holders_.tokens()->remove(node);
      reader_.refused_node_ = node;
    }
    co_return node_in(held, node);
  }

 private:
  ChunkReader& reader_;
};

Task<Status> ChunkReader::renew_token(WantedBytes wanted) {
  const ChunkId chunk = wanted.range.chunk;
  TokenCache* tokens = holders_.tokens();
  if (!tokens || file_.path.empty() || tokens->find(chunk)) co_return Status();
  CO_ASSIGN_OR_RETURN(Permit lock, co_await renewing_.acquire(1));
  if (tokens->find(chunk)) co_return Status();
  const ChunkId refused = std::exchange(refused_node_, std::nullopt).value_or(chunk);
  auto opened = co_await files_.open_again(file_.path, refused, record_timeout_);
  const bool gone = opened.is(Code::expired) || opened.is(Code::not_found);
  if (!opened.ok() && !gone) co_return opened.error();
  if (gone || !opened->inode.manifest || opened->inode.manifest->etag != file_.manifest)
    co_return Error(Code::not_found, "the file was replaced or removed since it was opened");
  if (tokens->find(chunk)) co_return Status();
  if (wanted.part_of) co_return Error(Code::not_found, "the file was changed since it was opened");
  // Reading the nodes above the chunk provides its token.
  FreshNodes nodes(*this);
  if (!wanted.file_offset) {
    auto all = co_await nodes_of(nodes, std::move(*opened->inode.manifest));
    co_return all.ok() ? Status() : Status(all.error());
  }
  chunker::ManifestReader manifest(nodes, std::move(*opened->inode.manifest));
  auto found = co_await manifest.find(*wanted.file_offset, 1, 1);
  co_return found.ok() ? Status() : Status(found.error());
}

Task<Result<StoredBytes>> ChunkReader::get(WantedBytes wanted) {
  TokenCache* tokens = holders_.tokens();
  for (unsigned tries = 0;; ++tries) {
    // A token that was forgotten or has expired is renewed only if this client needs one, which a refusal tells.
    if (tokens && !tokens->needed() && !tokens->find(wanted.range.chunk)) {
      auto read = co_await sources_.read(wanted);
      if (read.ok() || read.is(Code::cancelled)) co_return read;
      if (read.is(Code::permission_denied)) tokens->need();  // also if only the chunk's record was refused
    }
    Status renewed = co_await renew_token(wanted);
    if (!renewed.ok() && !renewed.is(Code::expired)) co_return renewed.error();
    std::optional<net::ChunkToken> used;
    if (tokens) used = tokens->find(wanted.range.chunk);
    Result<StoredBytes> bytes = Code::expired;
    if (renewed.ok()) bytes = co_await sources_.read(wanted);
    // A concurrent read has removed the token because it had expired.
    if (bytes.is(Code::permission_denied) && tokens && !tokens->find(wanted.range.chunk)) bytes = Code::expired;
    if (bytes.is(Code::busy) && tries < kBusyReadsMax) {
      CO_RETURN_IF_ERROR(co_await sleep_for(env_, kRenewalPause));
      continue;
    }
    if (!bytes.is(Code::expired) || file_.path.empty() || tries == kRenewalsMax) co_return bytes;
    if (tries > 0) CO_RETURN_IF_ERROR(co_await sleep_for(env_, kRenewalPause));
    if (used) tokens->remove(wanted.range.chunk, *used);
  }
}

Task<void> ChunkReader::prefetch(const std::vector<chunker::FileExtent>& extents) {
  std::vector<ChunkId> chunks;
  for (const chunker::FileExtent& placed : extents)
    if (large_enough_to_code(placed.extent) && std::ranges::count(chunks, placed.extent.chunk) == 0)
      chunks.push_back(placed.extent.chunk);
  return sources_.prefetch(std::move(chunks));
}

Task<Result<Buffer>> ChunkReader::read(chunker::Extent extent, std::uint64_t file_offset, std::uint64_t from,
                                       std::uint64_t count) {
  CO_ASSIGN_OR_RETURN(const Buffers buffers, co_await read_buffers(extent, file_offset, from, count));
  co_return concatenate(buffers);
}

Task<Result<Buffer>> ChunkReader::read_across(chunker::Extent extent, std::uint64_t file_offset) {
  if (cache_ != nullptr)
    if (auto cached = cache_->content(extent.chunk, extent.chunk_offset, extent.length)) co_return *cached;
  if (DiskCache* disk = disk_behind(cache_)) {
    const std::optional<Buffer> cached = co_await disk->read(extent.chunk, extent.chunk_offset, extent.length);
    if (cached) co_return *cached;
  }
  const auto token = holders_.tokens() ? holders_.tokens()->find(extent.chunk) : std::nullopt;
  if (token && ChunkGrant::withhold_data(*token)) co_return Code::permission_denied;
  CO_ASSIGN_OR_RETURN(const Buffers buffers, co_await read_chunk(extent, file_offset, 0, extent.length));
  co_return concatenate(buffers);
}

Task<Result<Buffers>> ChunkReader::read_buffers(chunker::Extent extent, std::uint64_t file_offset, std::uint64_t from,
                                                std::uint64_t count) {
  CHECK(from + count <= extent.length);
  if (cache_ != nullptr)
    if (auto cached = cache_->content(extent.chunk, extent.chunk_offset + from, count)) co_return Buffers(1, *cached);
  DiskCache* const disk = disk_behind(cache_);
  if (disk != nullptr) {
    const std::optional<Buffer> cached = co_await disk->read(extent.chunk, extent.chunk_offset + from, count);
    if (cached) co_return Buffers(1, *cached);
  }
  TokenCache* tokens = holders_.tokens();
  const bool may_ask = tokens && !file_.layout.empty();
  std::optional<net::ChunkToken> token;
  if (may_ask) token = tokens->find(extent.chunk);
  if (!token || !ChunkGrant::withhold_data(*token)) {
    auto bytes = co_await read_chunk(extent, file_offset, from, count);
    if (!may_ask || !bytes.is(Code::permission_denied)) co_return bytes;
  }
  if (disk != nullptr) {
    const std::optional<Buffer> cached =
        co_await disk->read(content_of_layout(file_.layout), file_offset + from, count);
    if (cached) co_return Buffers(1, *cached);
  }
  const StoredRange in_file{FileLayout::id_of(file_.layout), file_offset + from, count, false};
  WantedBytes part{.range = in_file, .part_of = extent.chunk, .layout = file_.layout};
  CO_ASSIGN_OR_RETURN(StoredBytes held, co_await get(std::move(part)));
  if (disk != nullptr) disk->add(content_of_layout(file_.layout), file_offset + from, concatenate(held.buffers));
  co_return std::move(held.buffers);
}

Task<Result<Buffers>> ChunkReader::read_chunk(chunker::Extent extent, std::uint64_t file_offset, std::uint64_t from,
                                              std::uint64_t count) {
  if (!extent.compressed) {
    // Uncompressed bytes follow the chunk's header directly.
    const StoredRange stored{extent.chunk, chunker::kHeaderSize + extent.chunk_offset + from, count, false};
    WantedBytes part{.range = stored, .large = large_enough_to_code(extent), .file_offset = file_offset + from};
    auto range = co_await get(std::move(part));
    // The chunk may be compressed, if it was stored with another file. Then it may end before the range, too.
    if (!range.ok() && !range.is(Code::invalid_argument)) co_return range.error();
    if (range.ok() && !range->compressed) {
      if (total_size(range->buffers) != count)
        co_return Error(Code::damaged, "a chunk is shorter than its extent in the manifest");
      if (cache_ == nullptr) co_return std::move(range->buffers);
      const Buffer bytes = concatenate(range->buffers);
      cache_->add_content(extent.chunk, extent.chunk_offset + from, bytes);
      co_return Buffers(1, bytes);
    }
    extent.compressed = !keep_chunks_;  // or else each range would fetch all of it
  }
  if (!plain_.contains(extent.chunk)) plain_.put(extent.chunk, std::make_shared<Plain>(env_.loop()));
  const std::shared_ptr<Plain> entry = plain_[extent.chunk];
  // A read from the beginning of a chunk probably goes on to its end.
  const bool wants_all = keep_chunks_ && (extent.chunk_offset + from == 0 || entry->block_reads >= kBlockReadsMax);
  if (suits_blocks(extent, count) && !wants_all) {
    ++entry->block_reads;
    auto part = co_await read_blocks(extent, file_offset + from, extent.chunk_offset + from, count);
    if (part.ok()) co_return Buffers(1, *part);
    // The copies may have different forms.
    if (!part.is(Code::damaged) && !part.is(Code::unsupported) && !part.is(Code::invalid_argument))
      co_return part.error();
    if (cache_ != nullptr) cache_->remove_index(extent.chunk);
  }
  entry->block_reads = kBlockReadsMax;
  CO_ASSIGN_OR_RETURN(Buffer plain, co_await read_plain(entry, extent, file_offset + from, count));
  if (plain.size() < extent.length || plain.size() - extent.length < extent.chunk_offset)
    co_return Error(Code::damaged, "the chunk is shorter than its extent");
  Buffer part = plain.slice(extent.chunk_offset + from, count);
  if ((keep_chunks_ ? extent.length : count) * chunker::kSlackMax < plain.size()) part = Buffer::copy_of(part);
  co_return Buffers(1, part);
}

Task<Result<Buffer>> ChunkReader::read_blocks(chunker::Extent extent, std::uint64_t file_offset, std::uint64_t from,
                                              std::uint64_t count) {
  const std::uint64_t index_max = std::min<std::uint64_t>(chunker::BlockIndex::kBytesMax, extent.stored_size);
  const StoredRange beginning{extent.chunk, 0, index_max, false};
  WantedBytes wanted{.range = beginning, .large = large_enough_to_code(extent), .file_offset = file_offset};
  chunker::BlockIndex index;
  if (const chunker::BlockIndex* cached = cache_ != nullptr ? cache_->index(extent.chunk) : nullptr) {
    index = *cached;
  } else {
    CO_ASSIGN_OR_RETURN(const StoredBytes first, co_await get(wanted));
    CO_ASSIGN_OR_RETURN(index, chunker::BlockIndex::of_stored(concatenate(first.buffers)));
    if (cache_ != nullptr) cache_->add_index(extent.chunk, index);
  }
  if (from + count > index.plain_size()) co_return Code::damaged;
  const chunker::BlockIndex::Range plain{from, count}, stored = index.stored_range(plain);
  wanted.range = StoredRange{extent.chunk, stored.offset, stored.length, false};
  CO_ASSIGN_OR_RETURN(const StoredBytes blocks, co_await get(std::move(wanted)));
  if (cache_ == nullptr) co_return index.unpack(plain, concatenate(blocks.buffers));
  const std::size_t begin = from - from % chunker::kBlockSize;
  const std::size_t end = (from + count + chunker::kBlockSize - 1) / chunker::kBlockSize * chunker::kBlockSize;
  const chunker::BlockIndex::Range all{begin, std::min(end, index.plain_size()) - begin};
  CO_ASSIGN_OR_RETURN(const Buffer bytes, index.unpack(all, concatenate(blocks.buffers)));
  cache_->add_content(extent.chunk, begin, bytes);
  co_return bytes.slice(from - begin, count);
}

Task<Result<Buffer>> ChunkReader::read_plain(std::shared_ptr<Plain> entry, chunker::Extent extent,
                                             std::uint64_t file_offset, std::uint64_t count) {
  CO_ASSIGN_OR_RETURN(Permit lock, co_await entry->loading.acquire(1));
  if (entry->bytes) co_return *entry->bytes;
  Result<Buffer> plain = co_await fetch_plain(extent, file_offset);
  if (plain.is(Code::cancelled)) co_return plain;
  const bool kept = plain.ok() && plain->size() != count && keep_chunks_;
  if (kept && cache_ != nullptr) cache_->add_content(extent.chunk, 0, *plain);
  if (DiskCache* disk = disk_behind(cache_); disk != nullptr && plain.ok() && !kept) disk->add(extent.chunk, 0, *plain);
  if (!kept || cache_ != nullptr) plain_.erase(extent.chunk);
  entry->bytes.emplace(plain);
  co_return plain;
}

Task<Result<Buffer>> ChunkReader::fetch_plain(chunker::Extent extent, std::uint64_t file_offset) {
  WantedBytes all{.range = {.chunk = extent.chunk}, .large = large_enough_to_code(extent), .file_offset = file_offset};
  all.stored_size = extent.stored_size;
  CO_ASSIGN_OR_RETURN(const StoredBytes held, co_await get(std::move(all)));
  auto work = [&extent, &held] { return unpack_whole(extent.chunk, held); };
  co_return co_await env_.pool().run(std::move(work));
}

Task<Result<ByteVector>> ChunkReader::load(ChunkId node) {
  if (const ByteVector* cached = cache_ != nullptr ? cache_->node(node) : nullptr) co_return *cached;
  WantedBytes wanted{.range = {.chunk = node}};
  auto held = co_await get(std::move(wanted));
  Result<ByteVector> bytes = node_in(held, node);
  if (bytes.ok() && cache_ != nullptr) cache_->add_node(node, *bytes);
  co_return bytes;
}

}  // namespace vnetfs::node

#include "chunker/shard.h"

#include <algorithm>
#include <array>
#include <bit>
#include <string>

#include "base/check.h"
#include "base/hash.h"
#include "base/limits.h"
#include "chunker/unpack.h"

namespace vnetfs::chunker {
namespace {

constexpr std::size_t kShardVersionAt = 2, kShardChecksumAt = kHeaderSize - 4;
// Different shards of one layout that join_shards() considers, and how many combinations of them. That is enough to
// leave out any two wrong shards.
constexpr std::size_t kCandidatesMax = kShardsMax + 2, kCombinationsMax = kCandidatesMax * kCandidatesMax / 2;

// The fields of the header in order, without its checksum.
struct ShardFields : ShardHeader {
  std::uint16_t magic = ShardHeader::kMagic;
  std::uint8_t version = ShardHeader::kVersion, zero = 0;
  VORTEX_FIELDS(magic, version, zero, index, layout, chunk, plain_size, checksum)
};

Error bad_shard(std::string_view why) { return Error(Code::damaged, "shard: " + std::string(why)); }

Error too_few(CodePolicy code, std::size_t there) {
  return Error(Code::damaged, "only " + std::to_string(there) + " of " + std::to_string(code.shards()) +
                                  " shards are available; " + std::to_string(code.data) + " are needed");
}

std::uint32_t header_checksum(ByteView header) {
  return static_cast<std::uint32_t>(xxh3(header.first(kShardChecksumAt)));
}

// Short or empty where the shard ends.
template <typename Byte>
std::span<Byte> block_at(std::span<Byte> shard, std::size_t begin) {
  shard = shard.subspan(std::min(begin, shard.size()));
  return shard.first(std::min(shard.size(), kChunkCheckBlock));
}

// Writes the block of each shard that begins at this offset, except for the headers.
void fill_blocks(const ErasureCode& coder, ByteView stored, std::size_t begin, std::span<Buffer> shards) {
  const std::size_t k = coder.policy().data, skipped = begin == 0 ? kHeaderSize : 0;
  const std::size_t full = coder.shard_size(stored.size()), column = begin + skipped - kHeaderSize;
  std::array<MutableBytes, kShardsMax> blocks;
  std::array<ByteView, kShardsMax> data;
  for (std::size_t i = 0; i < shards.size(); ++i) {
    blocks[i] = block_at(shards[i].writable(), begin).subspan(skipped);
    if (i >= k || blocks[i].empty()) continue;
    std::ranges::copy(stored.subspan(i * full + column, blocks[i].size()), blocks[i].begin());
    data[i] = blocks[i];
  }
  coder.encode(std::span(data).first(k), std::span(blocks).subspan(k, shards.size() - k));
}

struct IntactShard {
  ShardHeader header;
  Buffer bytes;
};

// `chosen` has a bit for each of the candidates.
Result<Buffer> join_chosen(std::span<const IntactShard> candidates, std::uint32_t chosen) {
  const StripeLayout& layout = candidates.front().header.layout;
  std::array<Buffer, kShardsMax> by_index;
  ShardSet available = 0;
  for (std::size_t i = 0; i < candidates.size(); ++i) {
    if ((chosen >> i & 1) == 0) continue;
    by_index[candidates[i].header.index] = candidates[i].bytes;
    available |= ShardSet(1) << candidates[i].header.index;
  }
  ASSIGN_OR_RETURN(const ShardRead read, ShardRead::plan(layout, 0, layout.stored_size, available));
  std::vector<Buffer> pieces;
  for (const ShardPiece& piece : read.pieces())
    pieces.push_back(by_index[static_cast<std::size_t>(piece.shard)].slice(piece.offset, piece.length));
  ASSIGN_OR_RETURN(Buffer stored, read.assemble(pieces));
  RETURN_IF_ERROR(check_stored(candidates.front().header.chunk, {layout.stored_size, layout.compressed}, stored));
  return stored;
}

// Counting up tries the first k shards, then all that leave out one of the first k + 1, and so on.
Result<Buffer> join_any(std::span<const IntactShard> candidates) {
  const CodePolicy code = candidates.front().header.layout.code;
  const std::uint32_t end = 1u << std::min(candidates.size(), kCandidatesMax);
  Result<Buffer> stored = too_few(code, candidates.size());
  for (std::uint32_t chosen = 0, tried = 0; chosen < end && tried < kCombinationsMax && !stored.ok(); ++chosen) {
    if (std::popcount(chosen) != code.data) continue;
    stored = join_chosen(candidates.first(std::bit_width(chosen)), chosen);
    ++tried;
  }
  return stored;
}

}  // namespace

Status validate(const StripeLayout& layout) {
  if (!layout.code.coded() || !validate(layout.code).ok()) return bad_shard("invalid erasure code");
  if (layout.stored_size <= kHeaderSize || layout.stored_size > kChunkStoredMax) return bad_shard("invalid size");
  return {};
}

StripeLayout layout_of(CodePolicy code, ByteView stored) {
  const StoredForm form = decode_header(stored)->form();
  return {code, form.compressed, form.size,
          load_le<std::uint32_t>(stored.data() + kHeaderSize - sizeof(std::uint64_t))};
}

void encode_shard_header(const ShardHeader& header, MutableBytes out) {
  const ByteVector fields = encode(ShardFields{header});
  CHECK(out.size() == kHeaderSize && fields.size() == kShardChecksumAt);
  std::ranges::copy(fields, out.begin());
  store_le(out.data() + kShardChecksumAt, header_checksum(out));
}

Result<ShardHeader> decode_shard_header(ByteView bytes) {
  if (bytes.size() < kHeaderSize) return bad_shard("the header is truncated");
  if (load_le<std::uint16_t>(bytes.data()) != ShardHeader::kMagic) return bad_shard("wrong magic number");
  if (load_le<std::uint32_t>(bytes.data() + kShardChecksumAt) != header_checksum(bytes))
    return bad_shard("wrong header checksum");
  if (bytes[kShardVersionAt] != ShardHeader::kVersion)
    return Error(Code::unsupported_version, "the shard has format version " + std::to_string(bytes[kShardVersionAt]));
  auto fields = decode<ShardFields>(bytes.first(kShardChecksumAt));
  if (!fields.ok() || fields->zero != 0 || fields->index >= fields->layout.code.shards())
    return bad_shard("invalid field");
  RETURN_IF_ERROR(validate(fields->layout));
  return ShardHeader(*fields);
}

std::uint64_t shard_checksum(ByteView shard, std::vector<std::uint64_t> block_checksums) {
  if (block_checksums.empty()) block_checksums = xxh3_of_blocks(shard);
  block_checksums.front() = xxh3(block_at(shard, 0).subspan(kHeaderSize));
  return xxh3_of_checksums(std::move(block_checksums));
}

Result<ShardHeader> check_shard(ByteView shard, std::vector<std::uint64_t> block_checksums) {
  ASSIGN_OR_RETURN(const ShardHeader header, decode_shard_header(shard));
  if (shard.size() != header.layout.shard_size(header.index)) return bad_shard("wrong size");
  if (shard_checksum(shard, std::move(block_checksums)) != header.checksum) return bad_shard("wrong checksum");
  return header;
}

// One block of all shards after the other, so that each byte is copied, coded and hashed while it is in the processor's
// cache.
std::vector<Buffer> make_shards(CodePolicy code, const ChunkId& chunk, ByteView stored) {
  ShardHeader header{
      .layout = layout_of(code, stored), .chunk = chunk, .plain_size = decode_header(stored)->plain_size};
  std::vector<Buffer> shards;
  for (int i = 0; i < code.shards(); ++i) shards.push_back(Buffer::allocate(header.layout.shard_size(i)));
  const ErasureCode coder(code);
  std::vector<std::vector<std::uint64_t>> checksums(shards.size(), std::vector<std::uint64_t>(1));
  for (std::size_t begin = 0; begin < shards.back().size(); begin += kChunkCheckBlock) {
    fill_blocks(coder, stored, begin, shards);
    for (std::size_t i = 0; i < shards.size(); ++i)
      if (begin > 0 && begin < shards[i].size()) checksums[i].push_back(xxh3(block_at(shards[i].view(), begin)));
  }
  // The first blocks include the headers.
  for (std::size_t i = 0; i < shards.size(); ++i, ++header.index) {
    header.checksum = shard_checksum(shards[i], checksums[i]);
    encode_shard_header(header, shards[i].writable().first(kHeaderSize));
    checksums[i].front() = xxh3(block_at(shards[i].view(), 0));
    shards[i].keep_block_checksums(std::move(checksums[i]));
  }
  return shards;
}

Result<Buffer> join_shards(const ChunkId& chunk, std::span<const Buffer> shards) {
  std::vector<IntactShard> intact;
  for (const Buffer& shard : shards) {
    const auto header = check_shard(shard);
    if (header.ok() && header->chunk == chunk && std::ranges::count(intact, *header, &IntactShard::header) == 0)
      intact.push_back({*header, shard});
  }
  std::ranges::stable_sort(intact, {}, [](const IntactShard& shard) { return shard.header.index; });
  Result<Buffer> stored = Error(Code::damaged, "no shard of chunk " + chunk.short_hex() + " is intact");
  for (auto first = intact.begin(); first != intact.end() && !stored.ok();) {
    auto same_layout = [layout = first->header.layout](const IntactShard& shard) {
      return shard.header.layout == layout;
    };
    const auto others = std::stable_partition(first, intact.end(), same_layout);
    stored = join_any({first, others});
    first = others;
  }
  return stored;
}

void ShardRead::Columns::include(const Columns& other) {
  if (!other.empty()) *this = empty() ? other : Columns{std::min(begin, other.begin), std::max(end, other.end)};
}

ShardRead::Columns ShardRead::columns_in(int shard) const {
  const std::size_t full = shard_data_size(layout_.code, layout_.stored_size),
                    base = full * static_cast<std::size_t>(shard);
  return {std::clamp(offset_, base, base + full) - base, std::clamp(offset_ + length_, base, base + full) - base};
}

Result<ShardRead> ShardRead::plan(const StripeLayout& layout, std::size_t offset, std::size_t length,
                                  ShardSet available) {
  CHECK(validate(layout).ok() && offset <= layout.stored_size && length <= layout.stored_size - offset);
  const CodePolicy code = layout.code;
  ShardRead read(layout, offset, length);
  Columns missing;
  std::vector<int> usable;
  for (int i = 0; i < code.shards(); ++i) {
    if ((available >> i & 1) != 0) {
      usable.push_back(i);
    } else if (!read.columns_in(i).empty()) {
      read.lost_.push_back(i);
      missing.include(read.columns_in(i));
    }
  }
  if (read.decodes()) {
    if (usable.size() < code.data) return too_few(code, usable.size());
    read.sources_.assign(usable.begin(), usable.begin() + code.data);
  }
  for (int i : read.decodes() ? read.sources_ : usable) {
    Columns columns = read.columns_in(i);
    columns.include({missing.begin, std::min(missing.end, layout.shard_size(i) - kHeaderSize)});
    if (!columns.empty()) read.pieces_.push_back({i, kHeaderSize + columns.begin, columns.end - columns.begin});
  }
  return read;
}

// Shorter than the columns where the shard ends.
ByteView ShardRead::view(std::span<const Buffer> bytes, int shard, Columns columns) const {
  columns.end = std::min(columns.end, layout_.shard_size(shard) - kHeaderSize);
  if (columns.empty()) return {};
  const auto at = static_cast<std::size_t>(std::ranges::find(pieces_, shard, &ShardPiece::shard) - pieces_.begin());
  const std::size_t skipped = kHeaderSize + columns.begin - pieces_.at(at).offset;
  return bytes[at].view().subspan(skipped, columns.end - columns.begin);
}

Result<Buffer> ShardRead::assemble(std::span<const Buffer> bytes) const {
  CHECK(bytes.size() == pieces_.size());
  for (std::size_t i = 0; i < bytes.size(); ++i)
    if (bytes[i].size() != pieces_[i].length) return bad_shard("a piece has the wrong length");
  if (length_ == 0) return Buffer();
  if (!decodes() && bytes.size() == 1) return bytes[0];
  Buffer range = Buffer::allocate(length_);
  MutableBytes rest = range.writable();
  for (int i = 0; !rest.empty(); ++i) {
    const Columns columns = columns_in(i);
    const MutableBytes out = rest.first(columns.end - columns.begin);
    rest = rest.subspan(out.size());
    if (std::ranges::count(lost_, i) == 0) {
      std::copy_n(view(bytes, i, columns).data(), out.size(), out.data());
      continue;
    }
    std::vector<ByteView> sources;
    for (int source : sources_) sources.push_back(view(bytes, source, columns));
    ErasureCode(layout_.code).reconstruct(sources_, sources, {&i, 1}, {&out, 1});
  }
  return range;
}

}  // namespace vnetfs::chunker

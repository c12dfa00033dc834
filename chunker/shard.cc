#include "chunker/shard.h"

#include <algorithm>
#include <array>
#include <string>

#include "base/check.h"
#include "base/hash.h"

namespace vnetfs::chunker {
namespace {

constexpr std::size_t kFixedSize = 48, kVersionAt = 4, kChecksumSize = 8;

// The fixed part of the header, in order.
struct HeaderLayout : ShardHeader {
  std::uint32_t magic = ShardHeader::kMagic;
  std::uint8_t version = ShardHeader::kVersion;
  VORTEX_FIELDS(magic, version, code, index, chunk, chunk_stored_size, chunk_form)
};

Error bad_shard(std::string_view why) { return Error(Code::damaged, "shard: " + std::string(why)); }

Error too_few(CodePolicy code, std::size_t there) {
  return Error(Code::damaged, "only " + std::to_string(there) + " of " + std::to_string(code.shards()) +
                                  " shards are available; " + std::to_string(code.data) + " are needed");
}

// `header` describes the chunk.
Shard finish_shard(ShardHeader header, int index, Buffer data) {
  header.index = static_cast<std::uint8_t>(index);
  header.checksums = block_checksums(data);
  return Shard{encode_shard_header(header), std::move(data)};
}

// Checks that the shard is intact and belongs to this stored form.
Status check_source(const ShardSource& source, CodePolicy code, const ChunkId& chunk, std::size_t stored_size) {
  if (source.header.code != code || source.header.chunk != chunk) return bad_shard("it belongs to another chunk");
  if (source.header.chunk_stored_size != stored_size) return bad_shard("it belongs to another stored form");
  return check_shard(source.header, source.data);
}
}  // namespace

std::size_t shard_header_size(std::size_t data_size) {
  return kFixedSize + sizeof(std::uint64_t) * block_count(data_size) + kChecksumSize;
}

ByteVector encode_shard_header(const ShardHeader& header) {
  ByteVector out;
  Encoder encoder(out);
  encoder.put(HeaderLayout{header});
  CHECK(out.size() == kFixedSize);
  for (std::uint64_t sum : header.checksums) encoder.put(sum);
  encoder.put(xxh3(out));
  return out;
}

Result<ShardHeader> decode_shard_header(ByteView bytes) {
  if (bytes.size() < kFixedSize) return bad_shard("the header is truncated");
  if (load_le<std::uint32_t>(bytes.data()) != ShardHeader::kMagic) return bad_shard("wrong magic number");
  // Other versions may have other fields.
  if (bytes[kVersionAt] != ShardHeader::kVersion)
    return Error(Code::unsupported_version, "the shard has format version " + std::to_string(bytes[kVersionAt]));
  auto layout = decode<HeaderLayout>(bytes.first(kFixedSize));
  if (!layout.ok()) return bad_shard("invalid field");
  // The number of checksums depends on fields that are not verified yet, so they must be validated first.
  if (!layout->code.coded() || !validate(layout->code).ok() || layout->index >= layout->code.shards())
    return bad_shard("invalid erasure code");
  if (layout->chunk_stored_size == 0 || layout->chunk_stored_size > kChunkStoredMax) return bad_shard("invalid size");
  std::size_t data_size = shard_data_size(layout->code, layout->chunk_stored_size, layout->index);
  std::size_t size = shard_header_size(data_size);
  if (bytes.size() < size) return bad_shard("the header is truncated");
  if (load_le<std::uint64_t>(bytes.data() + size - kChecksumSize) != xxh3(bytes.first(size - kChecksumSize)))
    return bad_shard("wrong header checksum");
  ShardHeader header = *layout;
  for (std::size_t i = 0; i < block_count(data_size); ++i)
    header.checksums.push_back(load_le<std::uint64_t>(bytes.data() + kFixedSize + i * sizeof(std::uint64_t)));
  return header;
}

std::vector<Shard> make_shards(const ErasureCode& code, const StoredChunk& chunk) {
  const CodePolicy policy = code.policy();
  const std::size_t size = chunk.stored.size(), full = code.shard_size(size);
  std::vector<Buffer> data;
  for (int i = 0; i < policy.data; ++i) {
    std::size_t begin = std::min(full * static_cast<std::size_t>(i), size);
    data.push_back(chunk.stored.slice(begin, code.shard_size(size, i)));
  }
  std::array<MutableBytes, kParityShardsMax> parity;
  for (int i = 0; i < policy.parity; ++i) {
    data.push_back(Buffer::allocate(full));
    parity[static_cast<std::size_t>(i)] = data.back().writable();
  }
  code.encode(chunk.stored, std::span(parity).first(policy.parity));
  ShardHeader header{policy, 0, chunk.id, static_cast<std::uint32_t>(size), 0, {}};
  header.chunk_form = load_le<std::uint32_t>(chunk.stored.data() + kHeaderSize - sizeof(std::uint64_t));
  std::vector<Shard> shards;
  for (int i = 0; i < policy.shards(); ++i)
    shards.push_back(finish_shard(header, i, std::move(data[static_cast<std::size_t>(i)])));
  return shards;
}

bool same_chunk(const ShardHeader& a, const ShardHeader& b) {
  return a.code == b.code && a.chunk == b.chunk && a.chunk_stored_size == b.chunk_stored_size &&
         a.chunk_form == b.chunk_form;
}

Status check_shard(const ShardHeader& header, ByteView data) {
  if (data.size() != shard_data_size(header.code, header.chunk_stored_size, header.index))
    return bad_shard("wrong size");
  return check_blocks(data, 0, header.checksums);
}

Result<ShardRead> ShardRead::plan(CodePolicy code, std::size_t stored_size, std::size_t offset, std::size_t length,
                                  ShardSet available) {
  CHECK(code.coded() && validate(code).ok());
  CHECK(offset <= stored_size && length <= stored_size - offset);
  ShardRead read(code, stored_size, offset, length);
  if (length == 0) return read;
  const std::size_t full = shard_data_size(code, stored_size);
  auto there = [available](int index) { return (available >> index & 1) != 0; };
  // The columns needed from each data shard in the range, and the union of those of missing shards.
  const int first = static_cast<int>(offset / full), last = static_cast<int>((offset + length - 1) / full);
  read.columns_begin_ = full;
  std::array<BlockRange, kDataShardsMax + kParityShardsMax> ranges{};
  for (int i = first; i <= last; ++i) {
    std::size_t base = full * static_cast<std::size_t>(i), size = shard_data_size(code, stored_size, i);
    std::size_t begin = std::max(offset, base) - base, end = std::min(offset + length, base + size) - base;
    BlockRange range = blocks_covering(begin, end - begin, size);
    if (there(i)) {
      ranges[static_cast<std::size_t>(i)] = range;
    } else {
      read.lost_.push_back(i);
      read.columns_begin_ = std::min(read.columns_begin_, range.offset);
      read.columns_end_ = std::max(read.columns_end_, range.offset + range.length);
    }
  }
  if (!read.lost_.empty()) {
    auto use = [&read, &code](int i) {
      if (read.sources_.size() < code.data) read.sources_.push_back(i);
    };
    // Prefer shards that are read anyway, then other data shards, then parity shards.
    for (int i = first; i <= last; ++i)
      if (there(i)) use(i);
    for (int i = 0; i < code.shards(); ++i)
      if (there(i) && (i < first || i > last)) use(i);
    if (read.sources_.size() < code.data) return too_few(code, read.sources_.size());
    for (int i : read.sources_) {
      BlockRange& range = ranges[static_cast<std::size_t>(i)];
      std::size_t size = shard_data_size(code, stored_size, i);
      std::size_t begin = std::min(read.columns_begin_, size), end = std::min(read.columns_end_, size);
      if (range.length > 0 && begin < end) {
        begin = std::min(begin, range.offset);
        end = std::max(end, range.offset + range.length);
      }
      if (begin < end) range = blocks_covering(begin, end - begin, size);
    }
  }
  for (int i = 0; i < code.shards(); ++i)
    if (const BlockRange& range = ranges[static_cast<std::size_t>(i)]; range.length > 0)
      read.pieces_.push_back(ShardPiece{i, range.offset, range.length});
  return read;
}

ByteView ShardRead::columns(std::span<const ByteView> bytes, int shard, std::size_t begin, std::size_t end) const {
  for (std::size_t i = 0; i < pieces_.size(); ++i) {
    if (pieces_[i].shard != shard) continue;
    std::size_t stop = std::min(end, pieces_[i].offset + pieces_[i].length);
    if (begin >= stop) break;
    CHECK(begin >= pieces_[i].offset);
    return bytes[i].subspan(begin - pieces_[i].offset, stop - begin);
  }
  return {};
}

Result<Buffer> ShardRead::assemble(const ErasureCode& code, std::span<const ByteView> bytes) const {
  CHECK(code.policy() == code_ && bytes.size() == pieces_.size());
  for (std::size_t i = 0; i < bytes.size(); ++i)
    if (bytes[i].size() != pieces_[i].length) return bad_shard("a piece has the wrong length");
  if (length_ == 0) return Buffer();
  std::vector<ByteView> sources;
  for (int i : sources_) sources.push_back(columns(bytes, i, columns_begin_, columns_end_));
  std::vector<Buffer> made;
  std::vector<MutableBytes> outs;
  for (int i : lost_) {
    std::size_t size = std::min(columns_end_, code.shard_size(stored_size_, i));
    made.push_back(Buffer::allocate(size - std::min(size, columns_begin_)));
    outs.push_back(made.back().writable());
  }
  if (!lost_.empty()) code.reconstruct(sources_, sources, lost_, outs);

  Buffer out = Buffer::allocate(length_);
  const std::size_t full = code.shard_size(stored_size_);
  std::size_t done = 0;
  while (done < length_) {
    std::size_t at = offset_ + done, shard = at / full, column = at % full;
    std::size_t count = std::min(full - column, length_ - done);
    auto lost = std::find(lost_.begin(), lost_.end(), static_cast<int>(shard));
    ByteView from = lost == lost_.end() ? columns(bytes, static_cast<int>(shard), column, column + count)
                                        : made[static_cast<std::size_t>(lost - lost_.begin())].view().subspan(
                                              column - columns_begin_, count);
    CHECK(from.size() == count);
    std::memcpy(out.writable().data() + done, from.data(), count);
    done += count;
  }
  return out;
}

Result<Shard> rebuild_shard(const ErasureCode& code, const ChunkId& chunk, std::size_t stored_size,
                            std::span<const ShardSource> sources, int wanted) {
  const CodePolicy policy = code.policy();
  CHECK(wanted >= 0 && wanted < policy.shards());
  std::vector<const ShardSource*> intact;
  std::string bad;
  for (const ShardSource& source : sources) {
    Status status = check_source(source, policy, chunk, stored_size);
    if (status.ok()) intact.push_back(&source);
    if (!status.ok() && bad.empty())
      bad = "; shard " + std::to_string(source.header.index) + " is not usable: " + status.error().to_string();
  }
  // Usually all shards have the same form. Otherwise use any form with enough shards, since LZ4 may encode the same
  // content in several ways of the same size.
  std::size_t most = 0;
  for (const ShardSource* like : intact) {
    ShardSet used = ShardSet(1) << wanted;
    std::vector<int> indexes;
    std::vector<ByteView> data;
    for (const ShardSource* source : intact) {
      const ShardSet bit = ShardSet(1) << source->header.index;
      if (indexes.size() == policy.data || (used & bit) != 0 || !same_chunk(like->header, source->header)) continue;
      used |= bit;
      indexes.push_back(source->header.index);
      data.push_back(source->data);
    }
    most = std::max(most, indexes.size());
    if (indexes.size() < policy.data) continue;
    Buffer made = Buffer::allocate(code.shard_size(stored_size, wanted));
    const std::array<MutableBytes, 1> outs{made.writable()};
    const std::array<int, 1> wants{wanted};
    code.reconstruct(indexes, data, wants, outs);
    return finish_shard(like->header, wanted, std::move(made));
  }
  return Error(Code::damaged, std::string(too_few(policy, most).message()) + bad);
}

}  // namespace vnetfs::chunker

#include "node/model/schema/combine_blocks.h"

#include <algorithm>
#include <array>
#include <optional>

#include "chunker/unpack.h"

namespace vnetfs::node {

namespace {

using wal::values::BlockState;

BlockState state_of_block(const Remains& value, std::size_t block) {
  return block < value.blocks.size() ? value.blocks[block] : BlockState::damaged;
}

bool may_have_size(const Remains& value, std::size_t size) {
  return value.bytes.size() == size ||
         (value.bytes.size() > size && std::ranges::count(value.blocks, BlockState::intact) == 0);
}

// Bytes that no checksum confirms count as missing, but are kept: the id may confirm them.
void fill_range(CombinedChunk& chunk, CombinedChunk::Range range, ByteView bytes, BlockState state) {
  const MutableBytes into = chunk.stored.writable().subspan(range.offset, range.length);
  std::fill(std::ranges::copy(bytes, into.begin()).out, into.end(), std::uint8_t(0));
  const std::size_t begin = std::max(range.offset, chunker::kHeaderSize), end = range.offset + range.length;
  if (state != BlockState::intact && begin < end) chunk.missing.push_back({begin - chunker::kHeaderSize, end - begin});
}

// Takes each block from `model`, unless another copy has a better one.
CombinedChunk from_copies(const Remains& model, std::size_t size, std::span<const Remains> found) {
  CombinedChunk chunk{.stored = Buffer::allocate(size)};
  for (std::size_t block = 0; block * kChunkCheckBlock < size; ++block) {
    const Remains* best = &model;
    for (const Remains& copy : found)
      if (!is_shard(copy.form) && may_have_size(copy, size) &&
          state_of_block(copy, block) > state_of_block(*best, block))
        best = &copy;
    const std::size_t offset = block * kChunkCheckBlock, length = std::min(kChunkCheckBlock, size - offset);
    fill_range(chunk, {offset, length}, best->bytes.view().subspan(offset, length), state_of_block(*best, block));
  }
  return chunk;
}

bool has_layout(const Remains& shard, const chunker::StripeLayout& layout) {
  const int index = shard_index(shard.form);
  if (index >= layout.code.shards() || shard.form != shard_form(layout, index)) return false;
  const auto header = chunker::decode_shard_header(shard.bytes);
  return may_have_size(shard, layout.shard_size(index)) && (!header.ok() || header->layout == layout);
}

// The range of the stored form lies in `block` of one data shard. The shard `doubted` is used only where it is intact.
Result<Buffer> read_from_shards(const chunker::StripeLayout& layout, std::span<const Remains> found, std::size_t block,
                                BlockState at_least, CombinedChunk::Range range, const Remains* doubted) {
  std::array<Buffer, chunker::kShardsMax> by_index;
  chunker::ShardSet available = 0;
  for (const Remains& shard : found) {
    const BlockState needed = &shard == doubted ? BlockState::intact : at_least;
    // The last data shard may end before this block.
    if (!has_layout(shard, layout) || (block < shard.blocks.size() && shard.blocks[block] < needed)) continue;
    by_index[static_cast<std::size_t>(shard_index(shard.form))] = shard.bytes;
    available |= chunker::ShardSet(1) << shard_index(shard.form);
  }
  ASSIGN_OR_RETURN(const auto read, chunker::ShardRead::plan(layout, range.offset, range.length, available));
  std::vector<Buffer> pieces;
  for (const chunker::ShardPiece& piece : read.pieces())
    pieces.push_back(by_index[static_cast<std::size_t>(piece.shard)].slice(piece.offset, piece.length));
  return read.assemble(pieces);
}

CombinedChunk from_shards(const chunker::StripeLayout& layout, std::span<const Remains> found,
                          const Remains* doubted = nullptr) {
  const std::size_t per_shard = chunker::shard_data_size(layout.code, layout.stored_size);
  CombinedChunk chunk{.stored = Buffer::allocate(layout.stored_size)};
  for (std::size_t offset = 0; offset < layout.stored_size;) {
    const std::size_t column = offset % per_shard, block = (chunker::kHeaderSize + column) / kChunkCheckBlock;
    const std::size_t columns_end = std::min(per_shard, (block + 1) * kChunkCheckBlock - chunker::kHeaderSize);
    const CombinedChunk::Range range{offset, std::min(layout.stored_size - offset, columns_end - column)};
    for (const BlockState state : {BlockState::intact, BlockState::unchecked, BlockState::damaged}) {
      const Result<Buffer> bytes = read_from_shards(layout, found, block, state, range, doubted);
      if (!bytes.ok() && state != BlockState::damaged) continue;
      fill_range(chunk, range, bytes.ok() ? bytes->view() : ByteView(), state);
      break;
    }
    offset += range.length;
  }
  return chunk;
}

std::size_t confirmed_bytes(const CombinedChunk& chunk) {
  std::size_t bytes = chunk.stored.empty() ? 0 : chunk.stored.size() - chunker::kHeaderSize;
  for (const CombinedChunk::Range& range : chunk.missing) bytes -= range.length;
  return bytes;
}

// Verifies the candidate, and takes it if it has more of the chunk than `best`.
void keep_better(CombinedChunk& best, const ChunkId& id, CombinedChunk candidate, bool compressed) {
  const auto size = static_cast<std::uint32_t>(candidate.stored.size());
  const MutableBytes content = candidate.stored.writable().subspan(chunker::kHeaderSize);
  // The header of an uncompressed chunk follows from its size.
  if (const auto plain = static_cast<std::uint32_t>(content.size()); !compressed && plain <= kChunkSizeMax)
    chunker::encode_header({.plain_size = plain, .packed_size = plain},
                           candidate.stored.writable().first(chunker::kHeaderSize));
  if (chunker::check_stored(id, {size, compressed}, candidate.stored).ok()) {
    candidate.missing.clear();
  } else if (compressed || candidate.missing.empty() || confirmed_bytes(candidate) <= confirmed_bytes(best)) {
    return;
  }
  for (const CombinedChunk::Range& range : candidate.missing)
    std::ranges::fill(content.subspan(range.offset, range.length), std::uint8_t(0));
  best = std::move(candidate);
}

// A range of the stored form, and the different bytes that readings of the chunk have there.
struct Dispute {
  std::size_t offset = 0;
  std::vector<ByteView> variants;
};

// The readings have equal sizes. Differences that are close to each other count as one.
std::vector<Dispute> find_disputes(std::span<const Buffer> readings) {
  constexpr std::size_t kStep = 256;
  const std::size_t size = readings.front().size();
  auto variants_of = [&](std::size_t from, std::size_t to) {
    std::vector<ByteView> variants;
    for (const Buffer& reading : readings) {
      const ByteView bytes = reading.view().subspan(from, std::min(to, size) - from);
      if (std::ranges::none_of(variants, [bytes](ByteView known) { return equal(known, bytes); }))
        variants.push_back(bytes);
    }
    return variants;
  };
  std::vector<Dispute> disputes;
  for (std::size_t at = 0; at < size; at += kStep) {
    const std::size_t from = at;
    while (at < size && variants_of(at, at + kStep).size() > 1) at += kStep;
    if (at > from) disputes.push_back({from, variants_of(from, at)});
  }
  return disputes;
}

// If a block is damaged in all copies, no checksum tells which of their sectors are right. The id does.
std::optional<Buffer> combine_sectors(const ChunkId& id, std::vector<Buffer> readings, chunker::StoredForm form) {
  constexpr std::size_t kCombinationsMax = 256;
  std::erase_if(readings, [form](const Buffer& reading) { return reading.size() != form.size; });
  if (readings.size() < 2) return std::nullopt;
  const std::vector<Dispute> disputes = find_disputes(readings);
  std::size_t combinations = 1;
  for (const Dispute& dispute : disputes)
    if ((combinations *= dispute.variants.size()) > kCombinationsMax) return std::nullopt;
  Buffer stored = Buffer::copy_of(readings.front());
  for (std::size_t combination = 0; combination < combinations; ++combination) {
    for (std::size_t rest = combination; const Dispute& dispute : disputes) {
      std::ranges::copy(dispute.variants[rest % dispute.variants.size()], stored.writable().data() + dispute.offset);
      rest /= dispute.variants.size();
    }
    if (chunker::check_stored(id, form, stored).ok()) return stored;
  }
  return std::nullopt;
}

// One reading prefers each copy, and one does without each shard.
std::optional<Buffer> from_sectors(const ChunkId& id, std::span<const Remains> found, chunker::StoredForm form,
                                   std::span<const chunker::StripeLayout> layouts) {
  std::vector<Buffer> readings;
  for (const Remains& value : found) {
    if (!is_shard(value.form) && may_have_size(value, form.size))
      readings.push_back(from_copies(value, form.size, found).stored);
    for (const chunker::StripeLayout& layout : layouts)
      if (has_layout(value, layout)) readings.push_back(from_shards(layout, found, &value).stored);
  }
  return combine_sectors(id, std::move(readings), form);
}

}  // namespace

CombinedChunk combine_blocks(const ChunkId& chunk, std::span<const Remains> found) {
  CombinedChunk best;
  std::vector<chunker::StripeLayout> tried;
  std::vector<Buffer> shards;
  std::optional<chunker::StoredForm> known;  // from an intact header
  for (const Remains& value : found) {
    if (value.bytes.size() <= chunker::kHeaderSize) continue;
    if (is_shard(value.form)) {
      shards.push_back(value.bytes);
      const auto header = chunker::decode_shard_header(value.bytes);
      if (!header.ok() || header->chunk != chunk || std::ranges::count(tried, header->layout) > 0) continue;
      tried.push_back(header->layout);
      known = chunker::StoredForm{header->layout.stored_size, header->layout.compressed};
      keep_better(best, chunk, from_shards(header->layout, found), header->layout.compressed);
    } else {
      chunker::StoredForm form{static_cast<std::uint32_t>(value.bytes.size()), value.form == kFormCompressed};
      const auto header = chunker::decode_header(value.bytes);
      if (header.ok() && may_have_size(value, header->stored_size())) known = form = header->form();
      keep_better(best, chunk, from_copies(value, form.size, found), form.compressed);
    }
    if (best.complete()) return best;
  }
  // A shard may be wrong although its checksums match.
  const Result<Buffer> joined = chunker::join_shards(chunk, shards);
  if (joined.ok()) return {.stored = *joined};
  const std::optional<Buffer> spliced = known ? from_sectors(chunk, found, *known, tried) : std::nullopt;
  return spliced ? CombinedChunk{.stored = *spliced} : best;
}

}  // namespace vnetfs::node

#include "tools/salvage/found_shards.h"

#include <algorithm>
#include <array>

namespace vnetfs::salvage {

namespace {

bool has_layout(const FoundShard& shard, const chunker::StripeLayout& layout) {
  const int index = node::shard_index(shard.form);
  if (index >= layout.code.shards() || shard.form != node::shard_form(layout, index)) return false;
  const auto header = chunker::decode_shard_header(shard.bytes);
  return shard.bytes.size() == layout.shard_size(index) && (!header.ok() || header->layout == layout);
}

// The range of the stored form lies in `block` of one data shard.
Result<Buffer> read_from_intact_blocks(const chunker::StripeLayout& layout, const std::vector<FoundShard>& found,
                                       std::size_t block, ByteRange range) {
  std::array<Buffer, chunker::kShardsMax> by_index;
  chunker::ShardSet available = 0;
  for (const FoundShard& shard : found) {
    if (!has_layout(shard, layout) || (block < shard.intact.size() && !shard.intact[block])) continue;
    by_index[static_cast<std::size_t>(node::shard_index(shard.form))] = shard.bytes;
    available |= chunker::ShardSet(1) << node::shard_index(shard.form);
  }
  ASSIGN_OR_RETURN(const auto read, chunker::ShardRead::plan(layout, range.offset, range.length, available));
  std::vector<Buffer> pieces;
  for (const chunker::ShardPiece& piece : read.pieces())
    pieces.push_back(by_index[static_cast<std::size_t>(piece.shard)].slice(piece.offset, piece.length));
  return read.assemble(pieces);
}

}  // namespace

Buffer combine_shards(const chunker::StripeLayout& layout, const std::vector<FoundShard>& found,
                      std::vector<ByteRange>& missing) {
  using chunker::kHeaderSize;
  const std::size_t per_shard = chunker::shard_data_size(layout.code, layout.stored_size);
  Buffer stored = Buffer::allocate(layout.stored_size);
  std::ranges::fill(stored.writable(), std::uint8_t(0));
  for (std::size_t offset = 0; offset < stored.size();) {
    const std::size_t column = offset % per_shard, block = (kHeaderSize + column) / kChunkCheckBlock;
    const std::size_t columns_end = std::min(per_shard, (block + 1) * kChunkCheckBlock - kHeaderSize);
    const std::size_t end = std::min(stored.size(), offset + columns_end - column);
    if (const auto bytes = read_from_intact_blocks(layout, found, block, {offset, end - offset}); bytes.ok()) {
      std::ranges::copy(bytes->view(), stored.writable().subspan(offset).begin());
    } else if (const std::size_t from = std::max(offset, kHeaderSize); from < end) {
      missing.push_back({from - kHeaderSize, end - from});
    }
    offset = end;
  }
  return stored;
}

}  // namespace vnetfs::salvage

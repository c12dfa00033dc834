#include "dht/tables/table_remains.h"

#include <algorithm>

#include "base/hash.h"
#include "dht/tables/filter.h"
#include "dht/tables/record_view.h"
#include "wal/scan.h"

namespace vnetfs::dht {

namespace {

constexpr std::size_t kHeaderSearchBytes = 16 * kKiB;

// Takes the intact blocks of a table in the order of its file.
class RemainsBuilder {
 public:
  explicit RemainsBuilder(const Table& damaged) : damaged_(damaged), next_(Hole::of_all_keys(damaged.info().newest)) {}

  void add(const Block& block, BlockHandle handle) {
    if (handle.offset != end_ && !damaged_at_) damaged_at_ = end_;
    if (handle.offset != end_) next_.filter.clear();
    end_ = handle.offset + handle.size;
    has_top_ = block.kind() == BlockKind::top;
    if (block.kind() == BlockKind::index) take_filter(block);
    if (block.kind() == BlockKind::data) take_data(block, handle);
  }

  TableRemains finish() {
    if (!has_top_) next_.filter.clear();
    if (damaged_at_ || !has_top_) holes_.push_back(next_);
    if (data_blocks_.count() > 0) end_index_block();
    if (index_.empty()) return {nullptr, std::move(holes_)};
    index_.push_back(block_of(BlockKind::top, index_blocks_));
    info_.number = damaged_.info().number;
    info_.top.offset = end_;
    return {std::make_shared<const Table>(info_, damaged_.file(), damaged_.value_files(), std::move(index_)),
            std::move(holes_)};
  }

 private:
  static BlockPtr block_of(BlockKind kind, BlockBuilder& records) {
    ByteVector stored;
    encode_block(kind, ByteView(), records.records(), BlockPlace(), nullptr, stored);
    records.clear();
    return Block::decode(stored, BlockPlace(), nullptr).value();
  }

  // An index block describes a hole if its first data block is not behind the damage.
  void take_filter(const Block& index) {
    const std::uint64_t first = BlockCursor(index.records()).handle().offset;
    for (std::size_t i = holes_.size(); i > 0 && hole_offsets_[i - 1] >= first; --i)
      holes_[i - 1].filter = to_vector(index.filter());
    if (damaged_at_ >= first) next_.filter = to_vector(index.filter());
  }

  void take_data(const Block& block, BlockHandle handle) {
    BlockCursor cursor(block.records());
    if (compare_bytes(cursor.key(), next_.from) < 0) return;
    if (damaged_at_) {
      holes_.emplace_back(next_).end = to_vector(cursor.key());
      hole_offsets_.push_back(*std::exchange(damaged_at_, std::nullopt));
    }
    for (; !cursor.done(); cursor.next()) {
      info_.newest = std::max(info_.newest, cursor.get().version);
      info_.sections |= static_cast<std::uint16_t>(1 << cursor.key().front());
    }
    next_.from = key_behind(cursor.key());
    data_blocks_.add(next_.from, handle);
    if (data_blocks_.count() == kBlocksPerIndex) end_index_block();
  }

  void end_index_block() {
    index_blocks_.add(next_.from, BlockHandle{.offset = index_.size()});
    index_.push_back(block_of(BlockKind::index, data_blocks_));
  }

  const Table& damaged_;
  Hole next_;                                // behind the last data block
  std::optional<std::uint64_t> damaged_at_;  // the first damaged byte behind it
  std::uint64_t end_ = 0;                    // of the last block
  bool has_top_ = false;
  std::vector<Hole> holes_;
  std::vector<std::uint64_t> hole_offsets_;
  TableInfo info_;
  BlockBuilder data_blocks_, index_blocks_;
  std::vector<BlockPtr> index_;
};

// The distance to the next place where a block may begin.
std::size_t distance_to_header(ByteView bytes) {
  std::size_t at = 1;
  while (at + kBlockHeaderBytes <= bytes.size() && stored_block_size(bytes.subspan(at)) == 0) ++at;
  return at;
}

}  // namespace

Hole Hole::of_all_keys(Version newest) {
  RecordRange all = RecordRange::between(Key());
  return {std::move(all.from), std::move(all.end), newest};
}

bool Hole::overlaps(ByteView other_from, ByteView other_end) const {
  return compare_bytes(from, other_end) < 0 && compare_bytes(other_from, end) < 0;
}

bool Hole::may_have_held(ByteView key) const {
  return compare_bytes(from, key) <= 0 && compare_bytes(key, end) < 0 && may_contain(filter, xxh3(key));
}

ByteVector key_behind(ByteView key) {
  ByteVector behind = to_vector(key);
  behind.push_back(0);
  return behind;
}

std::vector<Hole> coalesce(std::vector<Hole> holes) {
  std::ranges::sort(holes, {}, &Hole::from);
  std::vector<Hole> joined;
  for (const Hole& hole : holes) {
    if (joined.empty() || joined.back().end <= hole.from) joined.push_back({hole.from});
    joined.back().end = std::max(joined.back().end, hole.end);
    joined.back().newest = std::max(joined.back().newest, hole.newest);
  }
  return joined;
}

Task<Result<TableRemains>> find_remains(TablePtr damaged) {
  DataFile& file = *damaged->file();
  const auto remains = std::make_unique<RemainsBuilder>(*damaged);
  const auto opened = co_await file.open();
  if (opened.is(Code::not_found)) co_return remains->finish();
  CO_RETURN_IF_ERROR(opened);
  wal::SegmentReader reader(**opened, file.size);
  for (std::uint64_t at = 0; at + kBlockHeaderBytes <= file.size;) {
    const std::size_t searched = std::min<std::uint64_t>(kHeaderSearchBytes, file.size - at);
    CO_ASSIGN_OR_RETURN(ByteView bytes, co_await reader.at(at, searched));
    const std::size_t claimed = stored_block_size(bytes), size = claimed <= file.size - at ? claimed : 0;
    CO_ASSIGN_OR_RETURN(bytes, co_await reader.at(at, std::max(size, searched)));
    const Result<BlockPtr> block = Block::decode(bytes.first(size), {file.number(), at}, file.store().cipher);
    // The zeros that stand for an unreadable sector may happen to be right, but reading the block would still fail.
    if (block.ok() && !reader.unreadable(at, at + size)) remains->add(**block, {at, static_cast<std::uint32_t>(size)});
    at += block.ok() ? size : distance_to_header(bytes);
  }
  co_return remains->finish();
}

}  // namespace vnetfs::dht

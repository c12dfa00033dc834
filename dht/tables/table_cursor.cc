#include "dht/tables/table_cursor.h"

#include "base/hash.h"
#include "dht/tables/filter.h"

namespace vnetfs::dht {

bool SortKeyRange::may_be_in(const Table& table) const {
  // The first key of a section is longer than the section's number.
  const unsigned first = from.front(), behind = end.front() + (end.size() > 1 ? 1u : 0u);
  if (first >= behind || (table.info().sections >> first & ((1u << (behind - first)) - 1)) == 0) return false;
  return !hash || !table.lacks_prefix_of(from);
}

BlockKind TableCursor::needed_kind() const {
  return depth_ == kTop ? BlockKind::top : depth_ == kIndex ? BlockKind::index : BlockKind::data;
}

BlockHandle TableCursor::needed_block() const {
  return depth_ == kTop ? table_.info().top : levels_[depth_ - 1].cursor.handle();
}

bool TableCursor::ready() {
  while (!done_ && depth_ < kLevels) {
    BlockPtr block = table_.cached_block(needed_kind(), needed_block(), caching_, ahead_);
    if (!block) return false;
    enter(std::move(block));
  }
  return true;
}

Task<Status> TableCursor::fetch() {
  CO_ASSIGN_OR_RETURN(BlockPtr block, co_await table_.read_block(needed_kind(), needed_block(), caching_, ahead_));
  enter(std::move(block));
  co_return Status();
}

bool TableCursor::covers_rest(std::size_t level) const {
  return compare_bytes(levels_[level].cursor.key(), range_.end) >= 0;
}

void TableCursor::enter(BlockPtr block) {
  if (depth_ == kIndex && range_.hash && !may_contain(block->filter(), *range_.hash)) {
    // Bounds are as short as possible, so a key leads to an index block that has its prefix if the table has.
    if (!may_contain(block->filter(), xxh3(range_.from.first(kKeyPrefixBytes))))
      table_.note_lacking_prefix_of(range_.from);
    levels_[kIndex].cursor.begin(ByteView());
    ++depth_;
    return leave_finished_blocks();
  }
  Level& level = levels_[depth_++];
  level.block = std::move(block);
  level.block->seek(range_.from, level.cursor);
  // The key of a block is above all keys in it.
  if (depth_ < kLevels && !level.cursor.done() && equal(level.cursor.key(), range_.from)) level.cursor.next();
  leave_finished_blocks();
}

void TableCursor::next() {
  levels_[kData].cursor.next();
  leave_finished_blocks();
}

void TableCursor::leave_finished_blocks() {
  while (!done_ && levels_[depth_ - 1].cursor.done()) {
    done_ = --depth_ == 0 || covers_rest(depth_ - 1);
    if (!done_) levels_[depth_ - 1].cursor.next();
  }
  if (depth_ == kLevels && covers_rest(kData)) done_ = true;
}

}  // namespace vnetfs::dht

// Reads a range of keys from a table.
//
// All readers of this folder are used in the same way, so that only a reader that needs the disk costs a coroutine:
//   while (!reader.ready()) CO_RETURN_IF_ERROR(co_await reader.fetch());
// ready() does what can be done without waiting. A reader holds the blocks that it has fetched, so it advances even
// without a cache.
#pragma once

#include <optional>

#include "dht/tables/table.h"

namespace vnetfs::dht {

// The sort keys in [from, end), in memory that belongs to someone else.
struct SortKeyRange {
  ByteView from, end;
  // The hash of the only key in the range, or of the section and partition key that all its keys begin with.
  std::optional<std::uint64_t> hash;

  bool may_be_in(const Table& table) const;
};

class TableCursor {
 public:
  // The table and the range must outlive it.
  TableCursor(const Table& table, const SortKeyRange& range, Caching caching)
      : table_(table), range_(range), caching_(caching) {}

  bool ready();
  Task<Status> fetch();
  // The following require ready().
  bool done() const { return done_; }
  RecordVersion get() const { return levels_[kData].cursor.get(); }
  void next();

 private:
  static constexpr std::size_t kTop = 0, kIndex = 1, kData = 2, kLevels = 3;
  struct Level {
    BlockPtr block;
    BlockCursor cursor;
  };
  // The block below those that the cursor is in.
  BlockKind needed_kind() const;
  BlockHandle needed_block() const;
  void enter(BlockPtr block);
  void leave_finished_blocks();
  // Whether the block at which this level stands is the last one with keys of the range.
  bool covers_rest(std::size_t level) const;

  const Table& table_;
  const SortKeyRange& range_;
  const Caching caching_;
  std::size_t depth_ = 0;  // levels with a position
  bool done_ = false;
  ReadAhead ahead_;
  Level levels_[kLevels];
};

}  // namespace vnetfs::dht

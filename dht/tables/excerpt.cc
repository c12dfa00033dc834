#include "dht/tables/excerpt.h"

#include <algorithm>

namespace vnetfs::dht {

namespace {
// An excerpt ends with the key with which it has examined so many bytes. It omits versions of that key beyond the
// second size.
constexpr std::size_t kExcerptBytes = 128 * kKiB, kExcerptBytesMax = 480 * kKiB;
static_assert(kExcerptBytesMax + kRecordValueMax + 8 * kKiB <= kFrameBodyMax);
}  // namespace

Task<Result<Excerpt>> read_excerpt(Env& env, ReadableRecords records, Version settled, Hole wanted) {
  if (wanted.from.empty() || wanted.from >= wanted.end || wanted.end > ByteVector(1, kSections))
    co_return Code::bad_message;
  Excerpt excerpt{.end = wanted.end, .complete = settled >= wanted.newest};
  excerpt.complete_after = std::min(records.view.complete_after, wanted.newest);
  for (const Hole& own : records.holes) {
    if (!own.overlaps(wanted.from, excerpt.end)) continue;
    const bool inside = own.from <= wanted.from;
    excerpt.complete = excerpt.complete && !inside;
    excerpt.end = std::min(excerpt.end, inside ? own.end : own.from);
  }
  // The other replica may be behind because of its damage. It then needs versions that are replaced or purged here.
  records.positions.insert(std::ranges::lower_bound(records.positions, wanted.newest), wanted.newest);
  const CursorOptions options{
      .positions = records.positions, .history = true, .caching = Caching::bypass, .purges_until = wanted.newest};
  RecordCursor cursor(std::move(records.view), RecordRange{wanted.from, excerpt.end}, options);
  BlockBuilder block;
  for (std::size_t examined = 0;; cursor.next()) {
    while (!cursor.ready()) CO_RETURN_IF_ERROR(co_await cursor.fetch(env));
    if (cursor.done() || (examined >= kExcerptBytes && cursor.is_newest())) break;
    examined += cursor.get().bytes();
    if (cursor.get().version > wanted.newest) continue;
    const Result<PackedRecordPtr> record = co_await with_value(cursor.tables(), cursor.record());
    if (!record.is(Code::damaged)) CO_RETURN_IF_ERROR(record);
    if (record.ok() && block.records().size() < kExcerptBytesMax) {
      block.add((*record)->view());
    } else {
      excerpt.complete = false;
    }
  }
  if (!cursor.done()) excerpt.end = to_vector(cursor.get().key);
  encode_block(BlockKind::piece, ByteView(), block.records(), BlockPlace(), nullptr, excerpt.block);
  co_return excerpt;
}

Result<BlockPtr> open_excerpt(const Excerpt& excerpt, const Hole& wanted) {
  ASSIGN_OR_RETURN(BlockPtr block, Block::decode(excerpt.block, BlockPlace(), nullptr));
  if (block->kind() != BlockKind::piece || excerpt.end <= wanted.from || excerpt.end > wanted.end)
    return Code::bad_message;
  const Hole covered{wanted.from, excerpt.end};
  for (BlockCursor cursor(block->records()); !cursor.done(); cursor.next())
    if (!covered.may_have_held(cursor.key()) || cursor.get().version > wanted.newest) return Code::bad_message;
  return block;
}

}  // namespace vnetfs::dht

// The input as a stored block, as the records of a block of each kind, and as the head of a partition. What is accepted
// must be sorted, be found, and be accepted again when it is written anew.
#include "base/check.h"
#include "dht/partition/loss.h"
#include "dht/partition/partition_machine.h"
#include "dht/tables/excerpt.h"
#include "dht/tables/filter.h"

using namespace vnetfs;
using namespace vnetfs::dht;

namespace {

void examine(const Block& block, ByteView sought) {
  BlockBuilder copy;
  BlockCursor found;
  for (BlockCursor cursor(block.records()); !cursor.done(); cursor.next()) {
    CHECK(compare_bytes(copy.last_key(), cursor.key()) <= 0);
    block.seek(cursor.key(), found);
    CHECK(!found.done() && equal(found.key(), cursor.key()) && found.get().version >= cursor.get().version);
    if (block.kind() == BlockKind::index || block.kind() == BlockKind::top) {
      cursor.handle();
    } else {
      CHECK(equal(SortKey(PackedRecord::make(cursor.get())->key()).view(), cursor.key()));
    }
    copy.add(cursor.get());
  }
  block.seek(sought, found);
  CHECK(found.done() || compare_bytes(found.key(), sought) >= 0);
  may_contain(block.filter(), sought.size());
  ByteVector stored;
  encode_block(block.kind(), block.filter(), copy.records(), {7, 9}, nullptr, stored);
  CHECK(Block::decode(stored, {7, 9}, nullptr).ok() && !Block::decode(stored, {7, 10}, nullptr).ok());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView input(data, size);
  if (const auto block = Block::decode(input, BlockPlace(), nullptr); block.ok()) examine(**block, input);
  for (const BlockKind kind : {BlockKind::data, BlockKind::index, BlockKind::top, BlockKind::piece}) {
    ByteVector stored;
    encode_block(kind, input.first(size % 3), input, BlockPlace(), nullptr, stored);
    if (const auto block = Block::decode(stored, BlockPlace(), nullptr); block.ok()) examine(**block, input);
  }
  (void)decode<PartitionManifest>(input).ok();
  (void)decode<Loss>(input).ok();
  if (const auto excerpt = decode<Excerpt>(input); excerpt.ok())
    (void)open_excerpt(*excerpt, Hole::of_all_keys(kPresent)).ok();
  Partition state(0);
  if (state.decode_head(input)) CHECK(state.copy().encode_head() == state.encode_head());
  return 0;
}

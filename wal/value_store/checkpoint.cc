#include "wal/value_store/checkpoint.h"

#include <algorithm>
#include <set>

#include "base/endian.h"
#include "base/hash.h"
#include "wal/files.h"

namespace vnetfs::wal::values {

namespace {
constexpr std::uint32_t kBlockMagic = 0x49425856;  // "VXBI"
enum BlockKind : std::uint32_t { kHead = 1, kSegments = 2, kEntries = 3, kTouches = 4, kEnd = 5 };
constexpr int kIndexBlockReads = 3;
// Blocks are written when they reach this size. One more item never exceeds kBlockBytesMax.
constexpr std::size_t kBlockBytesWanted = kMiB;
// Maximum length of each list of a segment. The longest one has an entry for every segment that its tombstones wait
// for.
constexpr std::size_t kListMax = 128 * 1024;
static_assert(kBlockBytesWanted + kListMax * (4 + 16 + 12) + 64 <= kBlockBytesMax);

// checksum 8 | magic 4 | kind 4 | count 4 | bytes 4 | index 4 | encrypted 4 | payload
struct BlockHeader {
  std::uint32_t kind = 0, count = 0, bytes = 0, index = 0, encrypted = 0;
};

std::uint64_t block_sum(ByteView header, ByteView payload) {
  return xxh3(payload, xxh3(header.first(kBlockHeaderBytes).subspan(8)));
}

class BlockWriter {
 public:
  BlockWriter(File& file, const Cipher* cipher) : file_(file), cipher_(cipher), payload_(block_seal_bytes(cipher)) {}

  // A block holds items of one kind.
  template <class Item>
  Task<Status> add(BlockKind kind, std::span<Item> items) {
    CHECK(count_ == 0 || kind_ == kind);
    kind_ = kind;
    for (const Item& item : items) {
      Encoder(payload_).put(item);
      ++count_;
      if (payload_.size() >= kBlockBytesWanted) CO_RETURN_IF_ERROR(co_await flush());
    }
    co_return Status();
  }
  // The same, and ends the block.
  template <class Item>
  Task<Status> write(BlockKind kind, std::span<Item> items) {
    CO_RETURN_IF_ERROR(co_await add(kind, items));
    co_return co_await flush();
  }
  Task<Status> flush() {
    if (count_ == 0) co_return Status();
    ByteVector header(kBlockHeaderBytes);
    store_fields(header.data() + 8, kBlockMagic, kind_, count_, static_cast<std::uint32_t>(payload_.size()), index_++,
                 std::uint32_t(cipher_ != nullptr));
    seal_block(ByteView(header).subspan(8), payload_, cipher_);
    store_le(header.data(), block_sum(header, payload_));
    const ByteView pieces[] = {ByteView(header), ByteView(payload_)};
    CO_RETURN_IF_ERROR(co_await file_.write_at(offset_, pieces));
    offset_ += header.size() + payload_.size();
    payload_.resize(block_seal_bytes(cipher_));
    count_ = 0;
    co_return Status();
  }

 private:
  File& file_;
  const Cipher* const cipher_;
  ByteVector payload_;
  std::uint32_t kind_ = 0, count_ = 0, index_ = 0;
  std::uint64_t offset_ = 0;
};

CheckpointSegment describe(const Segment& from) {
  CheckpointSegment to{.number = from.number,
                       .ordinal = from.ordinal,
                       .epoch = from.epoch,
                       .end = from.end,
                       .flags = static_cast<std::uint8_t>((from.sealed ? CheckpointSegment::kSealed : 0) |
                                                          (from.pinned ? CheckpointSegment::kPinned : 0))};
  to.copied_from.assign(from.copied_from.begin(), from.copied_from.end());
  to.gaps = from.gaps;
  for (auto& [holders, records] : from.tombstones) to.tombstones.push_back({holders.first, holders.second, records});
  return to;
}
Result<BlockHeader> decode_block_header(ByteView header) {
  if (load_le<std::uint32_t>(header.data() + 8) != kBlockMagic || load_le<std::uint32_t>(header.data() + 28) > 1)
    return Error(Code::damaged, "index checkpoint: missing block");
  BlockHeader block;
  load_fields(header.data() + 12, block.kind, block.count, block.bytes, block.index, block.encrypted);
  if (block.kind < kHead || block.kind > kEnd || block.bytes > kBlockBytesMax || block.count == 0)
    return Error(Code::damaged, "index checkpoint: invalid block header");
  return block;
}

Status visit_items(const BlockHeader& header, ByteView payload, CheckpointVisitor& visitor, CheckpointEnd& seen) {
  const Error malformed(Code::damaged, "index checkpoint: malformed block");
  if (header.kind == kEntries) {
    if (payload.size() != std::size_t(header.count) * sizeof(ValueIndex::Entry)) return malformed;
    std::vector<ValueIndex::Entry> entries(header.count);
    std::memcpy(static_cast<void*>(entries.data()), payload.data(), payload.size());
    seen.entries += header.count;
    return visitor.entries(entries);
  }
  Decoder decoder(payload);
  for (std::uint32_t i = 0; i < header.count; ++i) {
    if (header.kind == kHead) {
      CheckpointHead head;
      decoder.get(head);
      if (!decoder.ok() || header.count != 1) return malformed;
      if (head.version < kStoreVersionOldest || head.version > kStoreVersion)
        return Error(Code::unsupported_version,
                     "the index checkpoint has format version " + std::to_string(head.version));
      RETURN_IF_ERROR(visitor.head(head));
    } else if (header.kind == kSegments) {
      CheckpointSegment segment;
      decoder.get(segment);
      if (!decoder.ok() || segment.flags > (CheckpointSegment::kSealed | CheckpointSegment::kPinned)) return malformed;
      ++seen.segments;
      RETURN_IF_ERROR(visitor.segment(segment));
    } else if (header.kind == kTouches) {
      CheckpointTouch touch;
      decoder.get(touch);
      if (!decoder.ok()) return malformed;
      ++seen.touches;
      RETURN_IF_ERROR(visitor.touch(touch));
    } else {
      CheckpointEnd end;
      decoder.get(end);
      if (!decoder.ok() || end.entries != seen.entries || end.touches != seen.touches || end.segments != seen.segments)
        return malformed;
    }
  }
  return decoder.finished() ? Status() : Status(malformed);
}

Task<Result<BlockHeader>> read_index_block(File& file, std::uint64_t offset, std::uint64_t index, ByteVector& block) {
  block.resize(kBlockHeaderBytes);
  MutableBytes head(block);
  CO_ASSIGN_OR_RETURN(std::size_t got, co_await file.read_at(offset, head));
  if (got < kBlockHeaderBytes) co_return Error(Code::damaged, "the index checkpoint is truncated");
  CO_ASSIGN_OR_RETURN(BlockHeader header, decode_block_header(head));
  block.resize(kBlockHeaderBytes + header.bytes);
  MutableBytes payload = MutableBytes(block).subspan(kBlockHeaderBytes);
  CO_ASSIGN_OR_RETURN(std::size_t more, co_await file.read_at(offset + kBlockHeaderBytes, payload));
  if (more < header.bytes) co_return Error(Code::damaged, "the index checkpoint is truncated");
  if (load_le<std::uint64_t>(block.data()) != block_sum(block, payload))
    co_return Error(Code::damaged, "index checkpoint: wrong checksum in block " + std::to_string(index));
  co_return header;
}
}  // namespace

Task<Status> write_checkpoint(File& file, const CheckpointHead& head, const Catalog& catalog, const Cipher* cipher) {
  // The ends are recorded first, without a wait; everything that follows is at least as new.
  std::vector<CheckpointSegment> segments;
  std::set<std::uint32_t> described_numbers;
  for (auto& segment : catalog.segments()) {
    CheckpointSegment described = describe(*segment);
    if (described.tombstones.size() > kListMax || described.gaps.size() > kListMax ||
        described.copied_from.size() > kListMax)
      co_return Error(Code::too_large, "the lists of a segment are too long for an index checkpoint");
    described_numbers.insert(described.number);
    segments.push_back(std::move(described));
  }
  BlockWriter out(file, cipher);
  CO_RETURN_IF_ERROR(co_await out.write(kHead, std::span(&head, 1)));
  CO_RETURN_IF_ERROR(co_await out.write(kSegments, std::span(segments)));

  CheckpointEnd end;
  std::vector<ValueIndex::Entry> entries;
  for (std::size_t shard = 0; shard < ValueIndex::kShards; ++shard) {
    entries.clear();
    catalog.index().copy_shard(shard, entries);
    end.entries += entries.size();
    CO_RETURN_IF_ERROR(co_await out.add(kEntries, std::span(entries)));
  }
  CO_RETURN_IF_ERROR(co_await out.flush());
  std::vector<CheckpointTouch> touches;
  touches.reserve(catalog.touches().size());
  for (auto& [id, touch] : catalog.touches())
    touches.push_back(CheckpointTouch{id, touch.number, touch.ordinal, catalog.find(id).bits()});
  std::sort(touches.begin(), touches.end(), [](auto& a, auto& b) { return a.id < b.id; });
  CO_RETURN_IF_ERROR(co_await out.write(kTouches, std::span(touches)));
  // Entries may refer to segments that were created meanwhile. Those are read completely by a restart, so nothing else
  // is recorded.
  std::vector<CheckpointSegment> created;
  for (auto& segment : catalog.segments())
    if (!described_numbers.contains(segment->number))
      created.push_back({.number = segment->number, .ordinal = segment->ordinal, .epoch = segment->epoch});
  CO_RETURN_IF_ERROR(co_await out.write(kSegments, std::span(created)));

  end.touches = touches.size();
  end.segments = segments.size() + created.size();
  co_return co_await out.write(kEnd, std::span(&end, 1));
}

Task<Status> read_checkpoint(File& file, CheckpointVisitor& visitor, const Cipher* cipher) {
  CheckpointEnd seen;
  ByteVector block;
  for (std::uint64_t offset = 0, index = 0;; ++index) {
    auto read = co_await read_index_block(file, offset, index, block);
    // The error may be transient, and a second pass over a large index may meet another one.
    for (int reads = 1; reads < kIndexBlockReads && read.is(Code::damaged); ++reads)
      read = co_await read_index_block(file, offset, index, block);
    CO_ASSIGN_OR_RETURN(const BlockHeader header, std::move(read));
    const MutableBytes payload = MutableBytes(block).subspan(kBlockHeaderBytes);
    if (header.index != index || (index == 0) != (header.kind == kHead))
      co_return Error(Code::damaged, "index checkpoint: a block is missing");
    const ByteView fields = ByteView(block).first(kBlockHeaderBytes).subspan(8);
    CO_ASSIGN_OR_RETURN(const ByteView items,
                        open_block(fields, payload, header.encrypted != 0, cipher, "the index checkpoint"));
    CO_RETURN_IF_ERROR(visit_items(header, items, visitor, seen));
    if (header.kind == kEnd) co_return Status();
    offset += kBlockHeaderBytes + header.bytes;
  }
}

}  // namespace vnetfs::wal::values

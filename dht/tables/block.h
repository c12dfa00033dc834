// Blocks: sorted records with shared key prefixes, and their checksummed, compressed form on disk.
// Format: docs/formats/partition-state.md. Everything here may be used on any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "base/cipher.h"
#include "dht/tables/packed_record.h"

namespace vnetfs::dht {

enum class BlockKind : std::uint8_t {
  data,   // records, by key and then from the newest version to the oldest
  index,  // a filter, and for each of some data blocks a key above all its keys, and its position
  top,    // the same for all index blocks; its filter is empty, or has the partition keys of a small table
  piece,  // of a snapshot: like a data block, but with values of any size instead of locations
};

// The position of a block in its file.
struct BlockHandle {
  std::uint64_t offset = 0;
  std::uint32_t size = 0;
  VORTEX_FIELDS(offset, size)
};

class BlockBuilder {
 public:
  // In the order of the block.
  void add(const RecordVersion& record);
  void add(ByteView bound, BlockHandle block);
  ByteView records() const { return records_; }
  ByteView last_key() const { return last_key_.view(); }
  std::size_t count() const { return count_; }
  // Begins the next block. last_key() stays.
  void clear();

 private:
  ByteVector records_;
  SortKey last_key_;
  std::size_t count_ = 0;
};

// Reads the records of a BlockBuilder or a Block, from one that shares no prefix.
class BlockCursor {
 public:
  BlockCursor() {}
  explicit BlockCursor(ByteView records) { begin(records); }
  void begin(ByteView records);

  // Also after malformed input.
  bool done() const { return done_; }
  // Valid until the cursor moves.
  RecordVersion get() const { return {key_.view(), version_, kind_, value_}; }
  ByteView key() const { return key_.view(); }
  // In an index or top block.
  BlockHandle handle() const;
  void next();

 private:
  friend class Block;
  ByteView rest_;
  Version version_ = 0;
  ValueKind kind_ = ValueKind::value;
  ByteView value_;
  std::size_t shared_ = 0;  // bytes of the previous key
  bool done_ = true, malformed_ = false;
  SortKey key_;
};

// Binds a block to its place, so that one that was written to or read from another place counts as damaged.
struct BlockPlace {
  std::uint32_t file = 0;
  std::uint64_t offset = 0;
};

// Appends a block in its stored form.
void encode_block(BlockKind kind, ByteView filter, ByteView records, BlockPlace place, const Cipher* cipher,
                  ByteVector& out);
// The size of the stored block that seems to begin with these bytes; 0 if none does.
inline constexpr std::size_t kBlockHeaderBytes = 22;
std::size_t stored_block_size(ByteView bytes);

// An immutable block whose content is well-formed.
class Block {
 public:
  // `damaged` unless the bytes are exactly one intact block.
  static Result<std::shared_ptr<const Block>> decode(ByteView stored, BlockPlace place, const Cipher* cipher);

  BlockKind kind() const { return kind_; }
  ByteView filter() const { return filter_; }
  ByteView records() const { return records_; }
  // Moves the cursor to the first record whose key is not below `key`.
  void seek(ByteView key, BlockCursor& cursor) const;
  std::size_t footprint() const;

 private:
  bool parse();
  bool is_valid(const RecordVersion& record) const;

  BlockKind kind_ = BlockKind::data;
  std::unique_ptr<std::uint8_t[]> bytes_;
  std::size_t size_ = 0;
  ByteView filter_, records_;
  struct Restart {
    std::uint32_t record, key, key_size;  // positions in records_
  };
  std::vector<Restart> restarts_;  // the records that share no prefix
};
using BlockPtr = std::shared_ptr<const Block>;

}  // namespace vnetfs::dht

// Shards of an erasure-coded chunk. A shard has a header of kHeaderSize bytes, followed by a part of the chunk's stored
// form (data shard) or by redundant data (parity shard). docs/formats/chunks.md specifies the format.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/id.h"
#include "base/result.h"
#include "chunker/erasure.h"
#include "chunker/form.h"

namespace vnetfs::chunker {

// How a chunk is divided. Only shards with equal layouts can be combined.
struct StripeLayout {
  CodePolicy code;
  bool compressed = false;
  std::uint32_t stored_size = 0;  // of the whole stored form
  // A part of the checksum in the chunk's header, since LZ4 may encode the same content in several ways.
  std::uint32_t variant = 0;

  // With its header.
  std::size_t shard_size(int index) const { return kHeaderSize + shard_data_size(code, stored_size, index); }

  bool operator==(const StripeLayout&) const = default;
  VORTEX_FIELDS(code, compressed, stored_size, variant)
};

// Returns `damaged` if no chunk can have this layout. The other functions require a valid one.
Status validate(const StripeLayout& layout);
// `stored` must be a valid stored form.
StripeLayout layout_of(CodePolicy code, ByteView stored);

struct ShardHeader {
  static constexpr std::uint16_t kMagic = 0x5356;  // "VS"
  static constexpr std::uint8_t kVersion = 1;

  StripeLayout layout;
  std::uint8_t index = 0;
  ChunkId chunk;
  std::uint32_t plain_size = 0;  // of the chunk
  std::uint64_t checksum = 0;    // see shard_checksum()

  bool operator==(const ShardHeader&) const = default;
};

// `out` has kHeaderSize bytes.
void encode_shard_header(const ShardHeader& header, MutableBytes out);
// Decodes the first kHeaderSize bytes. Returns `damaged` or `unsupported_version`.
Result<ShardHeader> decode_shard_header(ByteView bytes);
// Covers the data behind the header. It is derived from the block checksums of the whole shard, which frames and stores
// need anyway, so a caller that has them saves a pass.
std::uint64_t shard_checksum(ByteView shard, std::vector<std::uint64_t> block_checksums = {});
// Also verifies the size and the checksum of a whole shard.
Result<ShardHeader> check_shard(ByteView shard, std::vector<std::uint64_t> block_checksums = {});

// All k + m shards, with their headers and block checksums. `stored` must have been verified. Can be called on any
// thread.
std::vector<Buffer> make_shards(CodePolicy code, const ChunkId& chunk, ByteView stored);

// Restores the stored form from whole shards in any order, and verifies it against the id. Ignores shards that are
// damaged or belong to another chunk or layout, and tries other combinations if the result is wrong. Returns `damaged`
// if none fits. Can be called on any thread.
Result<Buffer> join_shards(const ChunkId& chunk, std::span<const Buffer> shards);

// A range of a shard. The offset includes the header.
struct ShardPiece {
  int shard = 0;
  std::size_t offset = 0;
  std::size_t length = 0;
  bool operator==(const ShardPiece&) const = default;
};

// Reads a range of a chunk's stored form from as few shards as possible: from the data shards that hold it or, if some
// of these are missing, from k other shards.
class ShardRead {
 public:
  // Returns `damaged`, with the numbers of shards, if fewer than the required shards are available. The range must lie
  // within the stored form.
  static Result<ShardRead> plan(const StripeLayout& layout, std::size_t offset, std::size_t length, ShardSet available);

  const std::vector<ShardPiece>& pieces() const { return pieces_; }
  // Otherwise the range consists of the pieces, in order.
  bool decodes() const { return !lost_.empty(); }

  // Assembles the range from the bytes of the pieces, in the order of pieces(). Returns `damaged` if a piece has the
  // wrong length. Can be called on any thread.
  Result<Buffer> assemble(std::span<const Buffer> bytes) const;

 private:
  // The same range of the data of several shards.
  struct Columns {
    std::size_t begin = 0, end = 0;
    bool empty() const { return begin >= end; }
    void include(const Columns& other);
  };

  ShardRead(const StripeLayout& layout, std::size_t offset, std::size_t length)
      : layout_(layout), offset_(offset), length_(length) {}

  // The part of the range that a shard holds.
  Columns columns_in(int shard) const;
  ByteView view(std::span<const Buffer> bytes, int shard, Columns columns) const;

  StripeLayout layout_;
  std::size_t offset_, length_;
  std::vector<ShardPiece> pieces_;   // sorted by shard
  std::vector<int> lost_, sources_;  // shards to restore, and those used for it; both may be empty
};

}  // namespace vnetfs::chunker

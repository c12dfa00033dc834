// The compressed content of a chunk. A large one consists of blocks that are compressed separately, so that a range can
// be read without the rest. docs/formats/chunks.md specifies it.
#pragma once

#include <vector>

#include "base/bytes.h"
#include "chunker/form.h"

namespace vnetfs::chunker {

inline constexpr std::size_t kBlockSize = 64 * kKiB;

// As compress() and decompress(), for this form.
std::size_t compress_blocks(Compression how, ByteView plain, MutableBytes out);
Status decompress_blocks(ByteView packed, MutableBytes plain);

// Where the blocks are in the stored form of one copy of a chunk. Other copies may have another form.
class BlockIndex {
 public:
  static constexpr std::size_t kEntrySize = 12;
  // So many bytes at the beginning of a stored form contain its index.
  static constexpr std::size_t kBytesMax = kHeaderSize + 1 + kChunkSizeMax / kBlockSize * kEntrySize;

  // `unsupported` if the chunk does not consist of blocks.
  static Result<BlockIndex> of_stored(ByteView beginning);
  // `packed`: the beginning of a compressed content with these sizes.
  static Result<BlockIndex> of_packed(ByteView packed, std::size_t packed_size, std::size_t plain_size);

  std::size_t plain_size() const { return plain_size_; }
  struct Range {
    std::size_t offset = 0, length = 0;
  };
  // The bytes of the stored form that contain this range of the content, which must exist and not be empty.
  Range stored_range(Range plain) const;
  // The range of the content, from these bytes. `damaged` if they are not those of this copy.
  Result<Buffer> unpack(Range plain, ByteView stored) const;
  // Fills `plain` with blocks from the first one on. `stored` begins with that one.
  Status decompress(std::size_t first, ByteView stored, MutableBytes plain) const;

 private:
  struct Block {
    std::size_t begin = 0, end = 0;  // in the stored form
    std::uint64_t checksum = 0;
  };
  std::vector<Block> blocks_;
  std::size_t plain_size_ = 0;
};

}  // namespace vnetfs::chunker

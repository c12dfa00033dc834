// Extents: a range of a file is a part of a chunk, or a hole. 45 bytes when encoded.
#pragma once

#include <array>
#include <cstdint>

#include "base/bytes.h"
#include "base/id.h"
#include "base/result.h"
#include "chunker/pack.h"
#include "chunker/policy.h"

namespace vnetfs::chunker {

// An entry of a manifest: an extent, or a reference to a manifest node.
inline constexpr std::size_t kRecordSize = 45;
using Record = std::array<std::uint8_t, kRecordSize>;

inline constexpr std::uint64_t kFileSizeMax = std::uint64_t(1) << 62;

struct Extent {
  ChunkId chunk;                   // zero for a hole, which reads as zeros
  std::uint64_t length = 0;        // in the file; never 0
  std::uint32_t chunk_offset = 0;  // offset of the range in the chunk's plain content
  std::uint32_t stored_size = 0;   // of the chunk
  // Form of the stored copies. An existing chunk keeps its form when another file refers to it, so readers need the
  // form here: only raw chunks can be read in parts.
  bool compressed = false;

  static Extent hole(std::uint64_t length);
  // The whole chunk.
  static Extent of(const StoredChunk& chunk);

  bool is_hole() const { return chunk.is_zero(); }
  StoredForm form() const { return {stored_size, compressed}; }
  // Bytes [from, from + count) of this extent.
  Extent part(std::uint64_t from, std::uint64_t count) const;
  bool operator==(const Extent&) const = default;
};

struct FileExtent {
  std::uint64_t offset = 0;  // in the file
  Extent extent;
  bool operator==(const FileExtent&) const = default;
};

// Access to little-endian numbers of `width` bytes at `at`.
std::uint64_t record_number(const Record& record, std::size_t at, std::size_t width);
void put_record_number(Record& record, std::size_t at, std::size_t width, std::uint64_t number);

Record encode_extent(const Extent& extent);
// Returns `damaged` if the record is not a valid extent.
Result<Extent> decode_extent(const Record& record);

}  // namespace vnetfs::chunker

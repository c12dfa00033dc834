// The stored form of a chunk: a header of 64 bytes, then the content, which may be compressed.
// docs/formats/chunks.md specifies it.
#pragma once

#include <array>
#include <cstdint>

#include "base/bytes.h"
#include "base/codec.h"
#include "base/limits.h"
#include "base/result.h"
#include "chunker/policy.h"

namespace vnetfs::chunker {

inline constexpr std::size_t kHeaderSize = 64;
static_assert(kHeaderSize <= kChunkOverheadMax);

// The expected form of a stored chunk.
struct StoredForm {
  std::uint32_t size = 0;  // of the whole stored form
  bool compressed = false;
  bool operator==(const StoredForm&) const = default;
};

struct ChunkHeader {
  static constexpr std::uint32_t kMagic = 0x31435856;  // "VXC1"
  static constexpr std::uint8_t kVersion = 1;

  std::uint32_t plain_size = 0;
  std::uint32_t packed_size = 0;                // after compression, or the plain size if uncompressed
  Compression compression = Compression::none;  // none or lz4: both compression levels use the same format
  // XXH3 of compressed content. LZ4 may encode the same content in several ways, which the id cannot tell
  // apart.
  std::uint64_t packed_checksum = 0;

  // The content is stored unchanged at kHeaderSize, so ranges of it can be read.
  bool plain() const { return compression == Compression::none; }
  std::size_t stored_size() const { return kHeaderSize + packed_size; }
  StoredForm form() const { return {static_cast<std::uint32_t>(stored_size()), compression != Compression::none}; }
  bool operator==(const ChunkHeader&) const = default;
};

// `out` has kHeaderSize bytes. The header must be valid.
void encode_header(const ChunkHeader& header, MutableBytes out);
// Decodes the first kHeaderSize bytes. Returns `damaged` or `unsupported_version`.
Result<ChunkHeader> decode_header(ByteView stored);
// Decodes the header of a complete stored form. Also returns `damaged` if the size does not match the header, or if the
// form is not the expected one.
Result<ChunkHeader> decode_whole(ByteView stored, const StoredForm& expected);

}  // namespace vnetfs::chunker

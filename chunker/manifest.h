// Manifests: the list of extents of a file. The root is part of the inode; longer lists continue in manifest nodes,
// which are stored as chunks. The shape of this tree depends only on the list, so files with equal extents have equal
// manifests, and an edit replaces only the nodes on its path.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/codec.h"
#include "base/result.h"
#include "chunker/extent.h"

namespace vnetfs::chunker {

// Maximum number of records in the root. Longer lists get another level.
inline constexpr std::size_t kRootRecordsMax = 64;
// A node ends after a record if the last 5 bits of the record's XXH3, seeded with its offset in the file, are zero (one
// in 32), but never before the minimum and always at the maximum.
inline constexpr std::size_t kNodeRecordsMin = 16, kNodeRecordsMax = 128;
inline constexpr std::uint64_t kNodeEndMask = 31;
inline constexpr std::uint8_t kManifestLevelMax = 12;
// Maximum number of extents in a file; enough for 2^52 bytes in the smallest chunks.
inline constexpr std::uint64_t kExtentsMax = (std::uint64_t(1) << 40) - 1;
inline constexpr std::size_t kNodeHeaderSize = 16;
inline constexpr std::size_t kNodeSizeMax = kNodeHeaderSize + kNodeRecordsMax * kRecordSize;
static_assert(kRootRecordsMax * kRecordSize <= 4 * kKiB, "a manifest root must fit into an inode");
static_assert(kNodeSizeMax <= kChunkSizeMax);

// Identifies a list of extents, or a content.
using Etag = std::array<std::uint8_t, 16>;

struct Manifest {
  static constexpr std::uint8_t kVersion = 1;
  std::uint8_t version = kVersion;
  std::uint8_t level = 0;  // 0: the records are extents; n: they refer to nodes of level n - 1
  std::uint64_t size = 0;  // of the file: the sum of the records' lengths
  std::vector<Record> records;
  std::uint64_t holes = 0;  // bytes of the file; fewer after an edit that has replaced very many extents
  Etag etag{};              // derived from the fields above

  Manifest() { update_etag(); }
  // Updates the ETag. Must be called after changing any field above it.
  void update_etag();
  // The ETag of a file with these extents. The salt of a single chunk depends on the directory, and is left out.
  Etag file_etag() const;

  bool operator==(const Manifest&) const = default;
  VORTEX_FIELDS(version, level, size, records, holes, etag)
};

// Checks what decoding does not. Returns `damaged` or `unsupported_version`. Required for every manifest that was
// received or read.
Status validate(const Manifest& manifest);

// The chunk of a manifest that has a single extent; otherwise, or if that is a hole, nothing.
std::optional<ChunkId> only_chunk_of(const Manifest& manifest);

// The ETag of a file whose content is stored inline.
Etag etag_of_inline(ByteView content);

// A record of level 1 or higher.
struct NodeReference {
  ChunkId node;               // content_hash() of the node's bytes
  std::uint64_t length = 0;   // bytes of the file below the node
  std::uint64_t extents = 0;  // number of extents below the node
  bool operator==(const NodeReference&) const = default;
};
Record encode_reference(const NodeReference& reference);
Result<NodeReference> decode_reference(const Record& record);

// The records must be valid.
std::uint64_t record_length(std::uint8_t level, const Record& record);
std::uint64_t record_extents(std::uint8_t level, const Record& record);
struct RecordTotals {
  std::uint64_t length = 0, extents = 0;
};
// Validates all records and returns their totals, which must not exceed kFileSizeMax and kExtentsMax.
Result<RecordTotals> sum_records(std::uint8_t level, const std::vector<Record>& records);

// A manifest node. Its bytes are stored as the plain content of a chunk, always replicated and never compressed.
struct ManifestNode {
  ChunkId id;
  std::uint8_t level = 0;
  ByteVector bytes;
};
ManifestNode encode_node(std::uint8_t level, const std::vector<Record>& records);
// Returns the records if `bytes` are a valid node of that level.
Result<std::vector<Record>> decode_node(ByteView bytes, std::uint8_t level);
// The same for a node that represents the file from `offset` on. Also verifies that id, length and number of extents
// match the reference, and that the node ends where it must; only the last node of a level may end earlier.
Result<std::vector<Record>> decode_node(ByteView bytes, std::uint8_t level, const NodeReference& reference,
                                        std::uint64_t offset, bool last);

// Does a node with `count` records end after `last`, a record for the file from `offset` on? The offset makes the
// result vary in a long run of equal records, which would otherwise always be divided into nodes of the same size.
bool ends_node(std::size_t count, const Record& last, std::uint64_t offset);

}  // namespace vnetfs::chunker

// A change of a file's content, as clients send it to the member that commits it.
#pragma once

#include <optional>
#include <vector>

#include "base/limits.h"
#include "node/model/schema/upload.h"

namespace vnetfs::node {

struct FileRange {
  std::uint64_t offset = 0, length = 0;
  VORTEX_FIELDS(offset, length)
};

// Applied to the content that the file has when the change is committed, in this order: size, holes, ranges.
struct EditRequest {
  std::optional<std::uint64_t> size;  // truncate or extend to this size
  std::uint64_t size_min = 0;         // extend to at least this size
  std::vector<FileRange> holes;       // what lies beyond the end of the file is ignored
  std::vector<FileRange> ranges;      // take the new bytes in turn; by offset, without overlaps
  bool append = false;                // the single range is written at the end of the file
  // The new bytes: up to kDirectBytesMax of them directly, more in chunks to which the upload refers.
  ByteVector bytes;
  std::optional<chunker::Manifest> manifest;
  std::optional<UploadKey> upload;
  std::optional<Attributes> create;  // a missing file is created with these attributes
  FileTime modified = 0;             // when a program made the change; 0: now
  VORTEX_FIELDS(size, size_min, holes, ranges, append, bytes, manifest, upload, create, kExtensions, modified)
};

inline constexpr std::size_t kEditRangesMax = 4096;
// A member stores these as edit records.
inline constexpr std::size_t kDirectBytesMax = 512 * kKiB;
// The maximum number of extents that one change may write: 4 TiB in chunks of the default size.
inline constexpr std::uint64_t kEditExtentsMax = std::uint64_t(1) << 20;

// Required for every request that was received.
Status validate(const EditRequest& request);

}  // namespace vnetfs::node

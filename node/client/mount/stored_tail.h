// The last bytes that a mount has stored in a file. A database writes the last page of its log again with each commit,
// although only some hundred bytes of it are new. The others need not be sent.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/limits.h"
#include "chunker/manifest.h"

namespace vnetfs::node {

struct FileEdit;

class StoredTail {
 public:
  static constexpr std::size_t kBytesMax = 16 * kKiB;

  StoredTail() = default;
  // The end of an edit's last range, without an ETag. Empty if the edit appends, since the offset is then not known.
  explicit StoredTail(const FileEdit& edit);
  // The edit was committed, and has made the content with this ETag.
  void committed(const chunker::Etag& etag) { etag_ = etag; }

  // Shortens the ranges of an edit by the bytes at their ends that the file has already. The edit must be committed on
  // condition that the file has this ETag. Each range keeps a byte, so that it still changes the times.
  void trim(const chunker::Etag& etag, FileEdit& edit) const;

 private:
  std::optional<chunker::Etag> etag_;  // of a content that has `bytes_` at `offset_`
  std::uint64_t offset_ = 0;
  ByteVector bytes_;
};

}  // namespace vnetfs::node

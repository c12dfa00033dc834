// Changes files in place. Several clients may change a file at the same time: each change is applied to the content
// that the file has when the change is committed.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/client/transfer/storer.h"

namespace vnetfs::node {

// One atomic change of a file's content. Applied in this order: resize, then holes, then ranges.
struct FileEdit {
  struct Range {
    std::uint64_t offset = 0;
    Buffer bytes;
  };
  struct Hole {
    std::uint64_t offset = 0, length = 0;
  };
  std::optional<std::uint64_t> size;  // truncate or extend to this size
  std::uint64_t size_min = 0;         // extend to at least this size, as posix_fallocate() does
  std::vector<Hole> holes;            // punched; what lies beyond the end of the file is ignored
  std::vector<Range> ranges;          // by offset, without overlaps
  bool append = false;  // the single range is written at the end of the file, wherever that is when it is committed
  bool create = false;  // create a missing file, with the attributes of the options
};

class FileEditor {
 public:
  static constexpr std::uint64_t kAtEnd = UINT64_MAX;  // as offset: append

  FileEditor(Env& env, MetadataClient& files, ChunkHolders& holders) : env_(env), files_(files), holders_(holders) {}

  // `path`: a path or a file's handle. Returns the inode after the change. Other clients that write at the same time
  // cause no error; the conditions in `options` are those of the caller only.
  Task<Result<Inode>> apply(std::string path, FileEdit edit, StoreOptions options);
  // Writes the source's bytes from `offset` on. An append creates a missing file.
  Task<Result<Inode>> write(std::string path, std::uint64_t offset, ByteSource& source, StoreOptions options);

  const SendStats& stats() const { return stats_; }

 private:
  // Sends the new bytes in chunks first.
  Task<Result<Inode>> upload(std::string path, EditRequest order, StreamPrefix prefix, ByteSource& source,
                             const StoreOptions& options);

  Env& env_;
  MetadataClient& files_;
  ChunkHolders& holders_;
  SendStats stats_;
};

}  // namespace vnetfs::node

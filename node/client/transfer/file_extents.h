// Finds where the bytes of a file in chunks are: in their place in its manifest, or in its write log.
#pragma once

#include <optional>
#include <vector>

#include "base/semaphore.h"
#include "node/client/transfer/chunk_reader.h"
#include "node/model/schema/write_log.h"

namespace vnetfs::node {

// A range of a file, within one extent.
struct FilePart {
  std::uint64_t offset = 0, length = 0;  // in the file
  chunker::FileExtent stored;            // the whole extent, with its offset in the manifest
  std::uint64_t from = 0;                // where the range begins in that extent
  bool logged = false;

  chunker::Extent extent() const { return stored.extent.part(from, length); }
  bool is_hole() const { return stored.extent.is_hole(); }
};

class FileExtents {
 public:
  // The references must outlive it.
  FileExtents(Loop& loop, ChunkReader& chunks, chunker::NodeSource& nodes, const chunker::Manifest& manifest,
              std::optional<WriteLog> log)
      : loop_(loop), chunks_(chunks), nodes_(nodes), manifest_(manifest), log_(std::move(log)), loading_(loop, 1) {}

  // Consecutive parts from `begin` on: at least one, and at most `max`. What was never written is a hole, also behind
  // the end of the file. Patches are not considered. Several calls may be at work at once.
  Task<Result<std::vector<FilePart>>> find(std::uint64_t begin, std::uint64_t end, std::size_t max);
  // Valid as long as this object.
  Task<Result<const LogIndex*>> index();

 private:
  Task<Status> load_index();
  Task<Status> read_block(IndexBlock block, ByteVector& bytes);

  Loop& loop_;
  ChunkReader& chunks_;
  chunker::NodeSource& nodes_;
  const chunker::Manifest& manifest_;
  const std::optional<WriteLog> log_;
  Semaphore loading_;
  std::optional<LogIndex> index_;            // once it was loaded
  std::vector<chunker::FileExtent> logged_;  // the extents of the log
};

// The extents of a manifest from this offset on. The first one is cut to begin there.
Task<Result<std::vector<chunker::FileExtent>>> extents_behind(chunker::NodeSource& nodes, chunker::Manifest manifest,
                                                              std::uint64_t offset);

}  // namespace vnetfs::node

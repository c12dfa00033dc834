// What one commit appends to the write log of a file.
#pragma once

#include "node/client/transfer/cached_nodes.h"
#include "node/client/transfer/storer.h"
#include "node/model/schema/patches.h"
#include "node/server/namespace/new_content.h"

namespace vnetfs::node {

// A manifest that names these chunks, if it needs no nodes.
std::optional<chunker::Manifest> list_of_chunks(const std::vector<chunker::Extent>& extents,
                                                const std::vector<chunker::ManifestNode>& nodes);

class LogAppend {
 public:
  // Begins with the patches, and with a new log if they have none. The references must outlive it.
  LogAppend(Env& env, CachedNodes& nodes, UploadRun& run, const chunker::Manifest& manifest, const Patches& patches);

  void add_hole(std::uint64_t offset, std::uint64_t length) { add_entry(offset, length, true); }
  // The extents have the bytes of the ranges, one after another.
  Task<Status> add_ranges(const std::vector<FileRange>& ranges, const std::vector<chunker::Extent>& extents);
  // Returns the manifest, the content record and the upload when all is durable. `added` lists the new chunks.
  Task<Result<NewContent>> finish();

 private:
  void add_entry(std::uint64_t offset, std::uint64_t length, bool hole);
  void add_index_block();
  Task<Status> store_bytes();

  Env& env_;
  CachedNodes& nodes_;
  UploadRun& run_;
  const chunker::Manifest& manifest_;
  WriteLog log_;
  std::uint64_t end_ = 0;  // the position behind all that was added
  ByteVector bytes_;       // not in chunks yet; they follow the extents
  std::vector<chunker::Extent> extents_;
};

}  // namespace vnetfs::node

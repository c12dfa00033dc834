// Makes a manifest without a write log that has the content of a file. It refers to the file's chunks, except where
// copying pays (docs/design/write-logs.md#compaction).
#pragma once

#include <map>
#include <set>

#include "node/client/transfer/file_reader.h"
#include "node/client/transfer/storer.h"

namespace vnetfs::node {

class ManifestRewrite {
 public:
  // The references must outlive it. `shared`: snapshots keep the chunks that it replaces.
  ManifestRewrite(Env& env, CachedNodes& nodes, FileReader& reader, UploadRun& run, bool shared)
      : env_(env), nodes_(nodes), reader_(reader), run_(run), shared_(shared) {}

  // Returns when all that it needs is durable.
  Task<Result<chunker::Manifest>> run();

 private:
  struct Pending {
    chunker::Extent extent;
    std::optional<std::uint64_t> gathered_from;  // its offset in the file, if it is copied
  };

  Task<Status> find_lasting_nodes();
  Task<Status> count_uses();
  bool is_little_used(const FilePart& part) const;
  // Adds one block, or the rest of a long hole. Returns where the next block begins.
  Task<Result<std::uint64_t>> add_block(std::uint64_t begin);
  Task<Status> write_anew(std::uint64_t begin, std::uint64_t end);
  // Copies the gathered extents into new chunks, and passes all pending ones to the builder.
  Task<Status> flush();
  void build(const chunker::Extent& extent);
  Task<Status> store_nodes();

  Env& env_;
  CachedNodes& nodes_;
  FileReader& reader_;
  UploadRun& run_;
  const bool shared_;
  std::map<ChunkId, std::uint64_t> used_;  // the bytes that the file has in chunks of which it uses parts
  std::vector<Pending> pending_;           // in the order of the file
  std::uint64_t gathered_ = 0;             // bytes among them
  chunker::ManifestBuilder builder_;
  std::optional<chunker::Extent> last_;  // not yet in the builder, since the next one may continue it
  std::set<ChunkId> lasting_;            // nodes that the file keeps while its log grows
};

}  // namespace vnetfs::node

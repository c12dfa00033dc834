// Ranges of several files, one after another, as the content of a new one.
#pragma once

#include <memory>
#include <vector>

#include "node/client/transfer/file_reader.h"
#include "node/client/transfer/storer.h"

namespace vnetfs::node {

// Reads the bytes. Fails with `stale` if a file has another version.
class JoinedRanges final : public ByteSource {
 public:
  // The arguments must outlive it.
  JoinedRanges(Env& env, MetadataClient& files, ChunkHolders& holders, std::vector<SourceRange> ranges,
               Duration timeout)
      : env_(env), files_(files), holders_(holders), ranges_(std::move(ranges)), timeout_(timeout) {}
  Task<Result<Piece>> read(MutableBytes into) override;

 private:
  Env& env_;
  MetadataClient& files_;
  ChunkHolders& holders_;
  const std::vector<SourceRange> ranges_;
  const Duration timeout_;  // for opening a file
  std::size_t next_ = 0;    // in ranges_
  std::unique_ptr<FileReader> reader_;
  std::uint64_t at_ = 0, end_ = 0;  // in the open file
  Buffer buffer_;                   // not returned yet
};

// Adds the ranges to an upload by reference. Only the bytes of small files are read and stored again, and parts of
// chunks if the client may not read everything.
class RangeJoiner {
 public:
  // The arguments must outlive it.
  RangeJoiner(Env& env, MetadataClient& files, ChunkHolders& holders, UploadRun& run, Duration timeout)
      : env_(env), files_(files), holders_(holders), run_(run), timeout_(timeout) {}
  // Returns the manifest of the joined content when everything is durable. Fails with `stale` if a file has another
  // version, or is replaced meanwhile, and with `permission_denied` if the client may not use one of the chunks.
  Task<Result<chunker::Manifest>> join(std::vector<SourceRange> ranges);

 private:
  Task<Status> add(SourceRange range);
  Task<Status> add_bytes(SourceRange range);
  Task<Status> add_extents(OpenedFile file, SourceRange range);
  // `cut`: the new file needs only a part of the extent.
  bool may_share(const chunker::Extent& extent, bool cut) const;
  Task<Status> refer();

  Env& env_;
  MetadataClient& files_;
  ChunkHolders& holders_;
  UploadRun& run_;
  const Duration timeout_;
  chunker::ManifestBuilder builder_;
  std::uint64_t size_ = 0;       // of what was added
  std::vector<ChunkId> chunks_;  // to be referred to, without duplicates
};

}  // namespace vnetfs::node

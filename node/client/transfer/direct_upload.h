// Stores a file of one chunk with a single commit, and without an upload record (docs/design/direct-uploads.md).
#pragma once

#include <optional>
#include <string>

#include "node/client/transfer/storer.h"

namespace vnetfs::node {

// Adds the lowest salt with which the record of the chunk belongs to the partition of the file's entry. `hash`: of the
// content, if it is known.
chunker::StoredChunk pack_in_place(chunker::ChunkBuffer plain, const std::optional<Id>& hash,
                                   const OpenedUpload& upload);

class DirectUpload {
 public:
  // The arguments must outlive it.
  DirectUpload(Env& env, MetadataClient& files, ChunkHolders& holders, const StoreOptions& options)
      : env_(env), files_(files), holders_(holders), options_(options) {}

  // `prefix`: what has been read from the source. Returns nothing if the file needs a recorded upload, and adds to the
  // prefix what has been read meanwhile.
  Task<Result<std::optional<Inode>>> store(std::string path, StreamPrefix& prefix, ByteSource& source);
  const SendStats& stats() const { return stats_; }

 private:
  // Nothing if the source is longer than `size`, or has a hole.
  Task<Result<std::optional<chunker::ChunkBuffer>>> read(std::size_t size, StreamPrefix& prefix, ByteSource& source);
  // Returns the receipts for enough durable copies.
  Task<Result<std::vector<Receipt>>> send(const OpenedUpload& upload, const chunker::StoredChunk& chunk);
  Task<Result<Inode>> commit(std::string path, const chunker::StoredChunk& chunk, DirectCopies copies,
                             bool is_retry = false);
  // After a commit whose outcome is unknown, and which began at `begun`. Nothing if it stays unknown.
  Task<std::optional<Inode>> commit_again(std::string path, const chunker::StoredChunk& chunk, DirectTerms terms,
                                          Instant begun);

  Env& env_;
  MetadataClient& files_;
  ChunkHolders& holders_;
  const StoreOptions& options_;
  SendStats stats_;
};

}  // namespace vnetfs::node

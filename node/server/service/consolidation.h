// Replaces the uploads that refer to the chunks of a file by a single one: changes of a file in chunks add uploads to
// its inode, unless they continue a series, and their number is limited. This visits all chunks of the file.
#pragma once

#include <set>

#include "node/server/service/background_job.h"

namespace vnetfs::node {

class FileService::Consolidation final : public BackgroundJob {
 public:
  using BackgroundJob::BackgroundJob;

 private:
  Task<Status> work() override;
  Task<Status> consolidate(const OpenedUpload& upload);
  // Adds a reference of the upload to each chunk that has none.
  Task<Status> refer(chunker::Manifest manifest, const OpenedUpload& upload);
  Task<Status> commit_under(OpenedFile file, UploadKey upload);

  std::set<ChunkId> referred_;  // nodes of an earlier manifest, below which the upload refers to everything
  Instant renewed_{};
};

}  // namespace vnetfs::node

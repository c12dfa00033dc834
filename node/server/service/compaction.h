// Puts what the write log of a file contains into its place. Changes go on meanwhile: those that were appended to the
// log since the compaction began remain in it.
#pragma once

#include <set>

#include "node/client/transfer/file_reader.h"
#include "node/client/transfer/storer.h"
#include "node/model/schema/patches.h"
#include "node/server/service/background_job.h"

namespace vnetfs::node {

// How much of its limits a write log uses, in percent. Changes wait for a compaction from 100 on.
std::uint64_t log_fill(const WriteLog& log, const Inode& inode);

class FileService::Compaction final : public BackgroundJob {
 public:
  using BackgroundJob::BackgroundJob;

 private:
  // A state of a file whose log is not empty.
  struct Logged {
    OpenedFile file;
    Patches patches;
  };
  class Rewrite;

  Task<Status> work() override;
  // `stale` when the file has no such log.
  Task<Result<Logged>> read_logged();
  // Returns when the log is half full or old, when the file is not being changed any more, or when a change waits.
  Task<Status> wait_until_due();
  Task<Status> compact();
  // `base` has the content of `compacted`. Commits it with the rest of the present log.
  Task<Status> commit_with_rest(const Logged& compacted, const chunker::Manifest& base, UploadRun& run);
  Task<Status> try_commit(const Logged& compacted, const chunker::Manifest& base, UploadRun& run);
};

}  // namespace vnetfs::node

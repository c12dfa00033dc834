// The changes of a file are stored in batches, one after the other, with six round trips in between. So that a slow
// link does not idle meanwhile, this uploads the chunks of the next batch before its turn.
#pragma once

#include "node/client/transfer/storer.h"

namespace vnetfs::node {

class EarlyUpload {
 public:
  // Uploads the bytes for this offset of a file, by a task in `group`.
  EarlyUpload(Env& env, TaskGroup& group, MetadataClient& files, ChunkHolders& holders, std::string path,
              std::uint64_t offset, Buffer bytes);
  // Has the upload aborted, unless the file may need it.
  ~EarlyUpload();
  EarlyUpload(const EarlyUpload&) = delete;
  EarlyUpload& operator=(const EarlyUpload&) = delete;

  // Waits for the upload, and writes it into the file. Nothing if the upload has failed.
  Task<std::optional<Result<Inode>>> commit(std::string path, StoreOptions options);

 private:
  struct State;

  const std::shared_ptr<State> state_;  // shared with the task, which ends later
};

}  // namespace vnetfs::node

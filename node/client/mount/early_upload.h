// The changes of a file are committed in batches, one after the other. This uploads the chunks of a batch before its
// turn: while the program is still writing it, and while the previous batch is being committed.
#pragma once

#include "node/client/mount/written_range.h"
#include "node/client/transfer/storer.h"

namespace vnetfs::node {

class EarlyUpload {
 public:
  // Uploads the single range of the changes, as far as bytes() allows, by a task in `group`. `path`: of the file.
  EarlyUpload(Env& env, TaskGroup& group, MetadataClient& files, ChunkHolders& holders, Task<Result<std::string>> path,
              const WriteBuffer& changes);
  // Has the upload aborted, unless the file may need it.
  ~EarlyUpload();
  EarlyUpload(const EarlyUpload&) = delete;
  EarlyUpload& operator=(const EarlyUpload&) = delete;

  WrittenRange& bytes() const;
  // Waits for the upload of bytes() that are finished, and writes them into the file. Nothing if the upload could not
  // be opened, or had failed before the call: another one may succeed now.
  Task<std::optional<Result<Inode>>> commit(std::string path, StoreOptions options);

 private:
  struct State;

  const std::shared_ptr<State> state_;  // shared with the task, which ends later
};

}  // namespace vnetfs::node

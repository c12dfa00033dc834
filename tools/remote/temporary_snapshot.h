// A snapshot that lasts as long as this client does (node/model/schema/temporary_snapshot.h).
#pragma once

#include <string>

#include "base/task_group.h"
#include "node/model/protocol/session_messages.h"
#include "tools/remote/remote.h"

namespace vnetfs::remote {

class TemporarySnapshot {
 public:
  // `vortex mounts` shows `program`. Call stop() before it is destroyed.
  TemporarySnapshot(Remote& at, std::string directory, std::string program);

  // `permission_denied` without an administration key.
  Task<Result<node::Inode>> create();
  const std::string& name() const { return name_; }
  // Where the directory is read.
  std::string path() const;
  // Deletes the snapshot, also if the caller is cancelled. If that fails, the cluster does it later.
  Task<void> stop();

 private:
  Task<Status> renew(Duration timeout);
  Task<void> keep_renewed();
  Task<void> remove();

  Remote& at_;
  const std::string directory_;
  net::RenewSessionRequest renewal_;
  std::string name_;
  bool created_ = false;
  TaskGroup renewing_;
};

}  // namespace vnetfs::remote

// Open files stay accessible when any client removes or renames them: the cluster keeps them for the client session.
#pragma once

#include "base/env.h"
#include "base/task_group.h"
#include "node/client/mount/file_use.h"
#include "node/client/mount/held_leases.h"
#include "node/client/mount/mount_client.h"
#include "node/client/mount/open_files_options.h"
#include "node/client/remote/client_session.h"

namespace vnetfs::node {

// A part of OpenFiles, in whose task group it works.
class PinnedFiles {
 public:
  PinnedFiles(OpenFiles& files, Env& env, MountClient& client, ClientSession& session, HeldLeases& leases,
              const OpenFilesOptions& options, TaskGroup& group)
      : files_(files),
        env_(env),
        client_(client),
        session_(session),
        leases_(leases),
        options_(options),
        group_(group) {}

  // From now on, the file stays accessible whatever happens to its names.
  Task<Status> pin(FileUse& use);
  // True if the file must outlive its last name, because it is open or has changes. Its handle is known then.
  Task<Result<bool>> keep_removed(MountedInode* inode);
  // After a file that is held has lost a name. `pinned`: by a request that keeps it.
  Task<void> name_gone(MountedInode& inode, bool pinned);
  Task<void> keep_open_files();
  void release_later(const Id& file);
  void session_lost();
  std::uint64_t sessions_lost() const { return sessions_lost_; }

 private:
  Task<Status> pin_open(MountedInode& inode);
  // A file must not be released after it was kept again.
  Task<Status> wait_for_release(Id file);
  Task<void> release_pinned(Id file);

  OpenFiles& files_;
  Env& env_;
  MountClient& client_;
  ClientSession& session_;
  HeldLeases& leases_;
  const OpenFilesOptions& options_;
  TaskGroup& group_;
  std::set<Id> releasing_;  // files that were closed, and are being released from the session
  Event released_{env_.loop()};
  std::uint64_t sessions_lost_ = 0;
};

}  // namespace vnetfs::node

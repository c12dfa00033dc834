// Open files stay accessible when any client removes or renames them: the cluster pins them for the client session.
// Opening a file needs no commit for that: the cluster can follow a file that has lost its name a moment ago. So it is
// pinned when it is found to have lost it, or when it has been open for a while.
#pragma once

#include "node/client/mount/open_files_part.h"

namespace vnetfs::node {

class PinnedFiles : OpenFilesPart {
 public:
  explicit PinnedFiles(const OpenFilesPart& shared) : OpenFilesPart(shared) {}

  // From now on, the file stays accessible whatever happens to its names.
  Task<Status> pin(FileUse& use);
  // After this mount has removed or replaced a name of the file.
  Task<void> name_gone(MountedInode& inode);
  Task<void> pin_open_files();
  void release_later(const Id& file);
  void session_lost();
  std::uint64_t sessions_lost() const { return sessions_lost_; }

 private:
  Task<Status> pin_open(MountedInode& inode);
  // A file must not be released after it was pinned again.
  Task<Status> wait_for_release(Id file);
  Task<void> release_pinned(Id file);

  std::set<Id> releasing_;  // files that were closed, and are being released from the session
  Event released_{env_.loop()};
  std::uint64_t sessions_lost_ = 0;
};

}  // namespace vnetfs::node

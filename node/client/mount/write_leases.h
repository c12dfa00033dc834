// Changes of files that stay open are buffered only under a write lease, so that other clients see them at once.
#pragma once

#include "node/client/mount/open_files_part.h"

namespace vnetfs::node {

class FileLeases : OpenFilesPart {
 public:
  explicit FileLeases(const OpenFilesPart& shared) : OpenFilesPart(shared) {}

  // Returns when other clients cannot miss the changes made before: they are under a write lease, or stored. Does
  // nothing for files that were just opened, or on which programs use locks. Follows punch(), extend() and set_later().
  Task<Status> publish(MountedInode& inode);
  void lease_recalled(const Id& file);
  bool has_lease(const OpenFile& file) const;
  // False if a change must be followed by publish().
  bool may_buffer(const OpenFile& file) const;
  // Begins to store the changes and to return the lease, if there is one.
  void end_lease(MountedInode& inode);
  void end_idle_leases();
  // After the tasks have been stopped.
  void clear() { leased_.clear(); }
  Task<Status> await_no_lease(FileUse& use);
  // The lease ends although its changes are not stored.
  void lose_lease(MountedInode& inode);

 private:
  Task<void> acquire_lease(MountedInode& inode);
  Task<Status> request_lease(FileUse& use);
  Task<void> return_lease(MountedInode& inode);

  std::map<Id, MountedInode*> leased_;  // files whose lease has another state than `none`
};

}  // namespace vnetfs::node

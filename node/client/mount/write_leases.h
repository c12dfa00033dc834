// Changes of a file are buffered only under a write lease, so that other clients see them at once.
#pragma once

#include "node/client/mount/open_files_part.h"

namespace vnetfs::node {

class FileLeases : OpenFilesPart {
 public:
  explicit FileLeases(const OpenFilesPart& shared) : OpenFilesPart(shared) {}

  // Returns when other clients cannot miss the changes made before: they are under a write lease, or stored. Follows
  // punch(), extend() and set_later().
  Task<Status> publish(MountedInode& inode);
  // While this is true, no other client reads or changes the file or its names.
  bool has_lease(const OpenFile& file) const;
  // False if a change must be followed by publish().
  bool may_buffer(const MountedInode& inode) const;

  // The file was created together with a lease that HeldLeases has. `confirmed`: as in FileLease.
  void adopt(MountedInode& inode, Instant confirmed);
  // For a request that stores changes. `last`: it stores all that the file has, and may end the lease.
  static std::optional<LeaseUse> for_request(OpenFile& file, bool last);
  // A request that was sent at this time has returned the inode.
  void confirm(MountedInode& inode, const Inode& found, Instant sent);

  void lease_recalled(const Id& file);
  // Begins to store the changes and to return the lease, if there is one.
  void end_lease(MountedInode& inode);
  void end_idle_leases();
  // Before a request that would recall the lease. Does nothing for null.
  Task<Status> await_no_lease(MountedInode* inode);
  // The same, followed by WriteBack::hold(), under which the file gets no lease, and could not return one.
  Task<Status> hold_unleased(MountedInode& inode);
  // The lease has ended, or ends although its changes are not stored.
  void lose_lease(MountedInode& inode);
  // Called before the lease of a file ends that a program may write without a request. It buffers those writes.
  std::function<void(MountedInode&)> before_end;
  // After the tasks have been stopped.
  void clear() { leased_.clear(); }

 private:
  Task<void> acquire_lease(MountedInode& inode);
  Task<Status> request_lease(FileUse& use, WriteLease lease);
  Task<Result<Inode>> send(FileUse& use, LeaseUse step, Duration timeout);
  void note_granted(MountedInode& inode, Instant confirmed);
  Task<void> return_lease(MountedInode& inode);

  std::map<Id, MountedInode*> leased_;  // files whose lease has another state than `none`
};

}  // namespace vnetfs::node

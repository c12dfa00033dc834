// Changes of files that stay open are buffered only under a write lease, so that other clients see them at once.
#pragma once

#include "base/env.h"
#include "base/task_group.h"
#include "node/client/mount/file_use.h"
#include "node/client/mount/held_leases.h"
#include "node/client/mount/open_files_options.h"
#include "node/client/remote/client_session.h"

namespace vnetfs::node {

// A part of OpenFiles, in whose task group it works.
class FileLeases {
 public:
  FileLeases(OpenFiles& files, Env& env, ClientSession& session, HeldLeases& leases, const OpenFilesOptions& options,
             TaskGroup& group)
      : files_(files), env_(env), session_(session), leases_(leases), options_(options), group_(group) {}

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

  OpenFiles& files_;
  Env& env_;
  ClientSession& session_;
  HeldLeases& leases_;
  const OpenFilesOptions& options_;
  TaskGroup& group_;
  std::map<Id, MountedInode*> leased_;  // files whose lease has another state than `none`
};

}  // namespace vnetfs::node

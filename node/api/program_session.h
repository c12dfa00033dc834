// What stands behind a Session of the public API and its Files: a mount without a kernel. Used on the loop thread only.
#pragma once

#include <map>
#include <string>

#include "node/client/mount/mount.h"
#include "node/client/remote/client_parts.h"
#include "node/model/schema/path.h"

namespace vnetfs::node {

class ProgramSession final : private KernelCache {
 public:
  // All paths must be in `directory`.
  ProgramSession(ClientParts& parts, Path directory, ClientDescription program);
  Task<Status> start();
  // Cancels the calls, stores all changes and ends the client session.
  Task<Status> stop();
  // The group in which the tasks that use this object run.
  TaskGroup& calls() { return calls_; }

  // Follows symbolic links. Costs no request if leases cover the path.
  Task<Result<Inode>> stat(std::string path);

  struct Opening {
    bool create = false, exclusive = false, truncate = false;
    NewInode made;
  };
  using FileNumber = std::uint64_t;
  Task<Result<FileNumber>> open(std::string path, Opening how);
  // Stores its changes and releases its locks. The number is invalid afterwards, whatever the result.
  Task<Status> close(FileNumber number);
  OpenFiles::Use& file(FileNumber number) { return *files_.at(number); }
  OpenFiles& files() { return mount_.files(); }

 private:
  Task<void> drop_pages(MountedInode&) override { co_return; }
  Task<void> drop_attributes(MountedInode&) override { co_return; }
  Task<void> expire(std::vector<MountedInode*>) override { co_return; }

  class Walk;
  // Removes the names of the session's directory from the front of a path.
  Status enter(std::vector<std::string>& names) const;
  // `stale` if another client has created or moved the file meanwhile.
  Task<Result<OpenFiles::Descriptor>> try_open(std::vector<std::string> names, const Opening& how);

  ClientParts& parts_;
  const Path directory_;
  ClientSession session_;
  Mount mount_;
  std::map<FileNumber, OpenFiles::Descriptor> files_;
  FileNumber last_file_ = 0;
  TaskGroup calls_;
};

}  // namespace vnetfs::node

// Removes and moves names. Unless that can be buffered, what is buffered in their directories and files is stored
// first. A file that loses its name stays for the programs that have it open.
#pragma once

#include "node/client/mount/name_request.h"
#include "node/client/mount/open_files.h"

namespace vnetfs::node {

class NameChanges {
 public:
  // The arguments must outlive it.
  NameChanges(Env& env, InodeTable& table, MountClient& client, BufferedEntries& entries, OpenFiles& files)
      : env_(env), table_(table), client_(client), entries_(entries), files_(files) {}

  Task<Status> remove(MountedInode& directory, std::string name, RemoveWhat what);
  Task<Status> rename(MountedInode& directory, std::string name, MountedInode& to_directory, std::string to_name,
                      RenameMode mode, std::optional<Attributes> whiteout);
  // Returns the inode as it is afterwards.
  Task<Result<Inode>> link(MountedInode& inode, MountedInode& directory, std::string name);

 private:
  // As BufferedEntries::change_name(), in any directory.
  Task<Result<bool>> change_buffered(MountedInode& directory, std::string name, std::string to, bool may_replace);
  Task<Result<bool>> rmdir_buffered(MountedInode& directory, std::string name);
  // Before a request that moves this name, or moves another one to it.
  Task<Status> end_lease_of(MountedInode& directory, std::string name);
  Task<Status> flush_before_rename(MountedInode& directory, std::string name, MountedInode& to_directory,
                                   std::string to_name);
  // Returns the directory as it is afterwards, if that is known and needed.
  Task<Result<std::optional<Inode>>> request(MountedInode& directory, FileChange change);
  Task<Result<std::optional<Inode>>> request_rename(MountedInode& directory, std::string name,
                                                    MountedInode& to_directory, op::Rename rename);
  Task<Result<std::optional<Inode>>> request_rmdir(MountedInode& directory, std::string name, MountedInode& removed);
  Task<Status> request_remove(MountedInode& directory, std::string name, RemoveWhat what);
  // For MountedInode::removed: the attributes that the inode will have without the name that it is about to lose.
  Task<Result<std::unique_ptr<FileStatus>>> status_after_removal(MountedInode* inode);
  // After the inode has got this name in place of another one.
  void name_changed(MountedInode& inode, MountedInode& directory, const std::string& name);

  Env& env_;
  InodeTable& table_;
  MountClient& client_;
  BufferedEntries& entries_;
  OpenFiles& files_;
};

}  // namespace vnetfs::node

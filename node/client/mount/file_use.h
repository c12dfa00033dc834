// Keeps the state of a file in OpenFiles. One belongs to each file descriptor, and to each request that needs it.
#pragma once

#include <set>
#include <utility>

#include "node/client/mount/inode_table.h"
#include "node/client/mount/open_file.h"

namespace vnetfs::node {

class OpenFiles;

class FileUse {
 public:
  enum class By { request, descriptor };
  FileUse(OpenFiles& files, MountedInode& inode, By by = By::request);
  ~FileUse();
  FileUse(const FileUse&) = delete;
  FileUse& operator=(const FileUse&) = delete;
  MountedInode& inode() { return inode_; }
  OpenFile& operator*() { return *inode_.file; }
  OpenFile* operator->() { return inode_.file.get(); }
  // True if locks that were acquired through it may be left.
  bool has_locks() const;

  bool direct = false;  // its writes bypass the kernel's pages
  int open_flags = 0;   // of a descriptor: as passed to open(), and the thread that has called it
  int opener = 0;

 private:
  friend class FileLocker;
  friend class OpenFiles;
  OpenFiles& files_;
  MountedInode& inode_;
  const By by_;
  std::uint64_t losses_ = 0;                                  // those that its program knows
  std::uint64_t whole_owner_ = 0;                             // the number of its owner of flock(); 0: none yet
  std::set<std::pair<LockKind, std::uint64_t>> lock_owners_;  // that have used it
};

}  // namespace vnetfs::node

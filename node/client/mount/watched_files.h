// Before read(), the kernel asks for the attributes. But mmap() and splice() use its pages without asking. So while a
// program may read a file, the mount finds out whether other clients have changed it, and has the kernel drop the pages
// if they have, or if it cannot find out.
#pragma once

#include "node/client/mount/open_files_part.h"

namespace vnetfs::node {

class WatchedFiles : OpenFilesPart {
 public:
  explicit WatchedFiles(const OpenFilesPart& shared) : OpenFilesPart(shared) {}

  // While the file is open, reads show the changes of other clients without a call of status().
  void watch(FileUse& use);
  // True if a read must follow refresh_watched().
  bool is_overdue(MountedInode& inode);
  Task<Status> refresh_watched(FileUse& use);

 private:
  // For how long changes of other clients may have gone unnoticed; 0 if the file is not watched.
  Duration watched_age(MountedInode& inode);
  Task<void> watch_files();
  Task<void> watch_once(std::unique_ptr<FileUse> use);

  bool watching_ = false;  // watch_files() is running
};

}  // namespace vnetfs::node

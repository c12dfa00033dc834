// The kernel reads from its pages without asking. So while a program may read a file, the mount finds out whether other
// clients have changed it, and has the kernel drop the pages if they have, or if it cannot find out.
#pragma once

#include "base/env.h"
#include "base/task_group.h"
#include "node/client/mount/file_use.h"
#include "node/client/mount/open_files_options.h"

namespace vnetfs::node {

// A part of OpenFiles, in whose task group it works.
class WatchedFiles {
 public:
  WatchedFiles(OpenFiles& files, Env& env, const OpenFilesOptions& options, TaskGroup& group)
      : files_(files), env_(env), options_(options), group_(group) {}

  // While the file is open, reads show the changes of other clients without a call of status().
  void watch(FileUse& use);
  // For how long changes of other clients may have gone unnoticed; 0 if the file is not watched.
  Duration watched_age(MountedInode& inode);
  Task<Status> refresh_watched(FileUse& use);

 private:
  Task<void> watch_files();
  Task<void> watch_once(std::unique_ptr<FileUse> use);

  OpenFiles& files_;
  Env& env_;
  const OpenFilesOptions& options_;
  TaskGroup& group_;
  bool watching_ = false;  // watch_files() is running
};

}  // namespace vnetfs::node

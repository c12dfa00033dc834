// Makes the kernel learn that another client has truncated a file. There is no notification for that, and the kernel
// ignores a reply with the size if it has taken another reply for the file since it asked. So a thread of the mount
// asks for the attributes like a program, until the kernel has taken them.
#pragma once

#include <atomic>
#include <set>
#include <string>

#include "base/event.h"
#include "base/task_group.h"
#include "node/client/mount/open_files.h"
#include "tools/mount/notifier.h"

namespace vnetfs::mount {

class KernelSizes {
 public:
  KernelSizes(Env& env, node::OpenFiles& files, std::string mountpoint)
      : env_(env),
        files_(files),
        mountpoint_(std::move(mountpoint)),
        asker_(env.loop()),
        told_(env.loop()),
        group_(env.loop()) {}
  // Call it when the kernel does not wait for the mount any more.
  Task<void> stop() { return group_.stop(); }

  // Such a request must not wait for shorten().
  bool is_own_thread(int thread) const { return thread != 0 && thread == thread_.load(); }
  static bool may_be_too_long(const node::MountedInode& inode);
  // Returns when the kernel knows of the truncations so far, or cannot be told in time.
  Task<void> shorten(node::MountedInode& inode);

 private:
  Task<Status> await_told(node::MountedInode& inode, std::uint64_t truncations);
  Task<void> tell(std::unique_ptr<node::FileUse> use);

  Env& env_;
  node::OpenFiles& files_;
  const std::string mountpoint_;
  Notifier asker_;
  std::atomic<int> thread_ = 0;  // that of `asker_`
  std::set<const node::MountedInode*> telling_;
  Event told_;
  TaskGroup group_;
};

}  // namespace vnetfs::mount

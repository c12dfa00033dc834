// Some changes of other clients cannot be told to the kernel by a notification, and it may not take them from the reply
// to a program either. So a thread of the mount makes calls like a program, until the kernel has learnt of them.
#pragma once

#include <atomic>
#include <set>
#include <string>

#include "base/event.h"
#include "base/task_group.h"
#include "node/client/mount/open_files.h"
#include "tools/mount/notifier.h"

namespace vnetfs::mount {

class OwnCalls {
 public:
  OwnCalls(Env& env, node::OpenFiles& files, std::string mountpoint)
      : env_(env),
        files_(files),
        mountpoint_(std::move(mountpoint)),
        asker_(env.loop()),
        told_(env.loop()),
        group_(env.loop()) {}
  // Call it when the kernel does not wait for the mount any more.
  Task<void> stop() { return group_.stop(); }

  // Its requests must not wait for any of the following.
  bool is_own_thread(int thread) const { return thread != 0 && thread == thread_.load(); }

  // The kernel ignores a reply with the size of a file if it has taken another reply for that file since it asked.
  static bool may_be_too_long(const node::MountedInode& inode);
  // Returns when the kernel knows of the truncations so far, or cannot be told in time.
  Task<void> shorten(node::MountedInode& inode);

  // During a rename(), the kernel cannot move a directory that it knows under another name. It fails the look-up, and
  // repeats the call once. So call the first after such a reply, and have the next look-up of the thread wait.
  void move(const node::MountedInode& directory, int thread);
  bool is_moving_for(int thread) const { return moving_.contains(thread); }
  Task<void> await_moves(int thread);

 private:
  Task<void> run(std::function<void()> call);
  Task<void> look_up(std::string path, int thread);
  Task<Status> await_looked_up(int thread);
  Task<Status> await_told(node::MountedInode& inode, std::uint64_t truncations);
  Task<void> tell(std::unique_ptr<node::FileUse> use);

  Env& env_;
  node::OpenFiles& files_;
  const std::string mountpoint_;
  Notifier asker_;
  std::atomic<int> thread_ = 0;  // that of `asker_`
  std::set<const node::MountedInode*> telling_;
  std::multiset<int> moving_;  // threads
  Event told_;
  TaskGroup group_;
};

}  // namespace vnetfs::mount

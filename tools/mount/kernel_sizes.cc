#include "tools/mount/kernel_sizes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/deadline.h"

namespace vnetfs::mount {

namespace {

// The thread may need the lock of a directory, which a program holds while it waits for the file.
constexpr Duration kSizeTold = seconds(1);
constexpr int kQuestionsMax = 8;

// Below the mount point, as far as this mount knows. Empty if the file has no name.
std::string newest_path(const node::MountedInode& file) {
  std::string path;
  for (const node::MountedName* name = file.names; name != nullptr; name = name->directory->names) {
    path.insert(0, "/" + name->name);
    // Names that other clients have changed may form a cycle.
    if (path.size() >= kPathMax) return {};
  }
  return path;
}

void ask_until_taken(const std::string& path) {
  const int file = ::open(path.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC);
  if (file < 0) return;
  for (int question = 0; question < kQuestionsMax; ++question) {
    struct statx replied {
    }, kept{};
    if (::statx(file, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_SIZE, &replied) != 0) break;
    if (::statx(file, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE, &kept) != 0) break;
    if (kept.stx_size == replied.stx_size) break;
  }
  ::close(file);
}

}  // namespace

bool KernelSizes::may_be_too_long(const node::MountedInode& inode) {
  return inode.file && inode.file->watch.truncations_told < inode.file->watch.truncations;
}

Task<void> KernelSizes::shorten(node::MountedInode& inode) {
  const node::FileUse use(files_, inode);
  (void)(co_await with_timeout<void>(env_, kSizeTold, await_told(inode, inode.file->watch.truncations))).ok();
}

Task<Status> KernelSizes::await_told(node::MountedInode& inode, std::uint64_t truncations) {
  while (inode.file->watch.truncations_told < truncations && !group_.cancelled()) {
    if (telling_.insert(&inode).second) group_.spawn(tell(std::make_unique<node::FileUse>(files_, inode)));
    CO_RETURN_IF_ERROR(co_await told_.notified());
  }
  co_return Status();
}

Task<void> KernelSizes::tell(std::unique_ptr<node::FileUse> use) {
  node::FileWatch& watch = (*use)->watch;
  const std::uint64_t truncations = watch.truncations;
  std::function<void()> work = [this, path = newest_path(use->inode())] {
    thread_ = ::gettid();
    if (!path.empty()) ask_until_taken(mountpoint_ + path);
  };
  co_await asker_.run(std::move(work));
  watch.truncations_told = truncations;
  telling_.erase(&use->inode());
  told_.notify_all();
}

}  // namespace vnetfs::mount

#include "tools/mount/own_calls.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "base/deadline.h"

namespace vnetfs::mount {

namespace {

// The thread may need the lock of a directory, which a program holds while it waits for the thread.
constexpr Duration kSizeTold = seconds(1), kMoveTold = milliseconds(250);
constexpr int kQuestionsMax = 8;
constexpr std::size_t kMovesMax = 64;

// Below the mount point, as far as this mount knows.
std::string newest_path(const node::MountedInode& file) {
  std::string path;
  for (const node::MountedName* name = file.names; name != nullptr; name = name->directory->names) {
    path.insert(0, "/" + name->name);
    // Names that other clients have changed may form a cycle.
    if (path.size() >= kPathMax) return {};
  }
  return path;
}

// False if the path is outdated.
bool ask_until_taken(const std::string& path) {
  const int file = ::open(path.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC);
  if (file < 0) return false;
  for (int question = 0; question < kQuestionsMax; ++question) {
    struct statx replied{}, kept{};
    if (::statx(file, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_SIZE, &replied) != 0) break;
    if (::statx(file, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE, &kept) != 0) break;
    if (kept.stx_size == replied.stx_size) break;
  }
  ::close(file);
  return true;
}

}  // namespace

bool OwnCalls::may_be_too_long(const node::MountedInode& inode) {
  return inode.file && inode.file->watch.truncations_told < inode.file->watch.truncations;
}

Task<void> OwnCalls::shorten(node::MountedInode& inode) {
  const node::FileUse use(files_, inode);
  (void)(co_await with_timeout<void>(env_, kSizeTold, await_told(inode, inode.file->watch.truncations))).ok();
}

Task<Status> OwnCalls::await_told(node::MountedInode& inode, std::uint64_t truncations) {
  while (inode.file->watch.truncations_told < truncations && !group_.cancelled()) {
    if (telling_.insert(&inode).second) group_.spawn(tell(std::make_unique<node::FileUse>(files_, inode)));
    CO_RETURN_IF_ERROR(co_await told_.notified());
  }
  co_return Status();
}

Task<void> OwnCalls::tell(std::unique_ptr<node::FileUse> use) {
  node::FileWatch& watch = (*use)->watch;
  const std::uint64_t truncations = watch.truncations;
  bool found = false;
  for (int tries = 0; !found && tries < kQuestionsMax && use->inode().names != nullptr; ++tries) {
    const std::string path = mountpoint_ + newest_path(use->inode());
    std::function<void()> call = [&] { found = ask_until_taken(path); };
    co_await run(std::move(call));
  }
  watch.truncations_told = truncations;
  telling_.erase(&use->inode());
  told_.notify_all();
}

void OwnCalls::move(const node::MountedInode& directory, int thread) {
  if (moving_.size() >= kMovesMax || group_.cancelled()) return;
  moving_.insert(thread);
  group_.spawn(look_up(mountpoint_ + newest_path(directory), thread));
}

Task<void> OwnCalls::look_up(std::string path, int thread) {
  std::function<void()> call = [&path] {
    struct stat status{};
    for (int tries = 0; tries < kQuestionsMax && ::lstat(path.c_str(), &status) != 0 && errno == ESTALE; ++tries)
      std::this_thread::yield();
  };
  co_await run(std::move(call));
  moving_.erase(moving_.find(thread));
  told_.notify_all();
}

Task<void> OwnCalls::await_moves(int thread) {
  (void)(co_await with_timeout<void>(env_, kMoveTold, await_looked_up(thread))).ok();
}

Task<Status> OwnCalls::await_looked_up(int thread) {
  while (is_moving_for(thread)) CO_RETURN_IF_ERROR(co_await told_.notified());
  co_return Status();
}

Task<void> OwnCalls::run(std::function<void()> call) {
  return asker_.run([this, call = std::move(call)] {
    thread_ = ::gettid();
    call();
  });
}

}  // namespace vnetfs::mount

#include "tools/mount/inode_pruner.h"

#include <sys/uio.h>

#include <array>
#include <cerrno>

namespace vnetfs::mount {

namespace {

// With more inodes, the kernel is asked to forget all but so many.
constexpr std::size_t kInodesMax = 60'000, kInodesAfterPruning = 45'000;
constexpr Duration kPruneCheck = milliseconds(250), kPruneInVain = seconds(10);

// FUSE_NOTIFY_PRUNE of protocol 7.45, which libfuse 3.14 does not have. The numbers of the inodes follow it.
struct PruneNotice {
  std::uint32_t length = 0;
  std::int32_t code = 9;
  std::uint64_t request = 0;
  std::uint32_t count = 0, padding = 0;
  std::uint64_t spare = 0;
};
static_assert(sizeof(PruneNotice) == 32);

// Returns false if the kernel does not know the message.
bool send_prune_notice(int device, std::vector<std::uint64_t>& numbers) {
  const std::size_t bytes = numbers.size() * sizeof(std::uint64_t);
  PruneNotice notice;
  notice.length = static_cast<std::uint32_t>(sizeof(notice) + bytes);
  notice.count = static_cast<std::uint32_t>(numbers.size());
  const std::array<iovec, 2> parts = {{{&notice, sizeof(notice)}, {numbers.data(), bytes}}};
  return ::writev(device, parts.data(), parts.size()) >= 0 || errno != EINVAL;
}

}  // namespace

Task<void> prune_inodes(Env& env, FuseServer& server, int device) {
  Notifier notifier(env.loop());
  Duration pause = kPruneCheck;
  for (bool supported = true; supported;) {
    Status slept = co_await sleep_for(env, pause);
    if (!slept.ok()) co_return;
    pause = kPruneCheck;
    const std::size_t known = server.files().inodes();
    if (known <= kInodesMax) continue;
    std::vector<std::uint64_t> numbers;
    for (node::MountedInode* inode : server.files().least_used(known - kInodesAfterPruning))
      numbers.push_back(server.number_of(*inode));
    // The others are open, or are directories with names that the kernel knows.
    if (numbers.size() < kInodesMax - kInodesAfterPruning) pause = kPruneInVain;
    std::function<void()> work = [&] { supported = send_prune_notice(device, numbers); };
    co_await notifier.run(std::move(work));
  }
}

}  // namespace vnetfs::mount

#include "node/client/mount/watched_files.h"
#include "node/client/mount/open_files.h"

namespace vnetfs::node {

namespace {
// What was found out about a file is not used for longer than two periods, even if the cluster cannot be reached.
constexpr Duration kWatchPeriod = seconds(1);
constexpr unsigned kWatchesPerPeriod = 4;
// Requests that one round begins. Further files lose their pages, and are looked up when they are read.
constexpr std::size_t kWatchedAtOnce = 256;
}  // namespace

void WatchedFiles::watch(FileUse& use) {
  if (use.inode().snapshot) return;
  use->watch.wanted = use->watch.has_pages = true;
  if (!std::exchange(watching_, true)) group_.spawn(watch_files());
}

Duration WatchedFiles::watched_age(MountedInode& inode) {
  OpenFile& file = *inode.file;
  if (!file.watch.wanted) return Duration(0);
  if (files_.leases().has_lease(file) || files_.is_current(inode)) file.watch.leased_at = env_.now();
  return env_.now() - std::max(file.known_at, file.watch.leased_at);
}

bool WatchedFiles::is_overdue(MountedInode& inode) { return watched_age(inode) >= kWatchPeriod * 3 / 2; }

Task<void> WatchedFiles::watch_files() {
  const Duration round = kWatchPeriod / kWatchesPerPeriod;
  while (!files_.with_descriptors().empty()) {
    const Status slept = co_await sleep_for(env_, round);
    if (!slept.ok()) break;
    std::vector<std::unique_ptr<FileUse>> asked, doubtful;
    for (MountedInode* inode : files_.with_descriptors()) {
      FileWatch& state = inode->file->watch;
      const Duration age = state.has_pages ? watched_age(*inode) : Duration(0);
      if (age >= 2 * kWatchPeriod - round) {
        state.has_pages = false;
        doubtful.push_back(std::make_unique<FileUse>(files_, *inode));
      } else if (age >= kWatchPeriod - round && !state.asking && inode->file->write_back.idle() &&
                 asked.size() < kWatchedAtOnce) {
        state.asking = true;
        asked.push_back(std::make_unique<FileUse>(files_, *inode));
      }
    }
    for (std::unique_ptr<FileUse>& use : asked) group_.spawn(watch_once(std::move(use)));
    for (const std::unique_ptr<FileUse>& use : doubtful) group_.spawn(files_.drop_pages(use->inode()));
  }
  watching_ = false;
}

Task<void> WatchedFiles::watch_once(std::unique_ptr<FileUse> use) {
  (void)(co_await refresh_watched(*use)).ok();
  (*use)->watch.asking = false;
}

Task<Status> WatchedFiles::refresh_watched(FileUse& use) {
  Status current = co_await files_.refresh(use.inode(), DropPages::later);
  if (!current.is(Code::stale) && !current.is(Code::not_found)) co_return current;
  // The file was removed while this mount had no session. What is left of it can be read.
  use->watch.wanted = false;
  co_return Status();
}

}  // namespace vnetfs::node

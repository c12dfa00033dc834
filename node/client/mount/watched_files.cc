// The kernel reads from its pages without asking. So while a program may read a file, the mount finds out whether other
// clients have changed it, and has the kernel drop the pages if they have, or if it cannot find out.
#include "node/client/mount/open_files.h"

namespace vnetfs::node {

namespace {
constexpr unsigned kWatchesPerPeriod = 4;
// Requests that one round begins. Further files lose their pages, and are looked up when they are read.
constexpr std::size_t kWatchedAtOnce = 256;
}  // namespace

void OpenFiles::watch(Use& use) {
  if (use.inode().snapshot) return;
  use->watch.wanted = use->watch.has_pages = true;
  if (!std::exchange(watching_, true)) group_.spawn(watch_files());
}

Duration OpenFiles::watched_age(MountedInode& inode) {
  OpenFile& file = *inode.file;
  if (!file.watch.wanted) return Duration(0);
  if (has_lease(file) || is_current(inode)) file.watch.leased_at = env_.now();
  return env_.now() - std::max(file.known_at, file.watch.leased_at);
}

Task<void> OpenFiles::watch_files() {
  const Duration round = options_.valid / kWatchesPerPeriod;
  while (!open_.empty()) {
    const Status slept = co_await sleep_for(env_, round);
    if (!slept.ok()) break;
    std::vector<Descriptor> asked, doubtful;
    for (MountedInode* inode : open_) {
      FileWatch& state = inode->file->watch;
      const Duration age = state.has_pages ? watched_age(*inode) : Duration(0);
      if (age >= options_.stale_after - round) {
        state.has_pages = false;
        doubtful.push_back(std::make_unique<Use>(*this, *inode));
      } else if (age >= options_.valid - round && !state.asking && !inode->file->busy &&
                 asked.size() < kWatchedAtOnce) {
        state.asking = true;
        asked.push_back(std::make_unique<Use>(*this, *inode));
      }
    }
    for (Descriptor& use : asked) group_.spawn(watch_once(std::move(use)));
    for (const Descriptor& use : doubtful) group_.spawn(drop_pages(use->inode()));
  }
  watching_ = false;
}

Task<void> OpenFiles::watch_once(Descriptor use) {
  (void)(co_await refresh_watched(*use)).ok();
  (*use)->watch.asking = false;
}

Task<Status> OpenFiles::refresh_watched(Use& use) {
  Status current = co_await refresh(use.inode(), DropPages::later);
  if (!current.is(Code::stale) && !current.is(Code::not_found)) co_return current;
  // Another client has removed or replaced the file before it was kept. What is left of it can be read.
  use->watch.wanted = false;
  co_return Status();
}

}  // namespace vnetfs::node

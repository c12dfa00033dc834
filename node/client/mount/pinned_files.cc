#include <algorithm>

#include "base/join_or_cancel.h"
#include "node/client/mount/open_files.h"
#include "node/client/mount/pinned_files.h"

namespace vnetfs::node {

namespace {
constexpr unsigned kPinChecksPerPeriod = 4;
constexpr std::ptrdiff_t kPinsAtOnce = 32;
constexpr Duration kReleaseAgain = seconds(1);
}  // namespace

// Only files that are open for some time: for the others, it would cost more than opening and reading them.
Task<void> PinnedFiles::pin_open_files() {
  while (true) {
    Status slept = co_await sleep_for(env_, options_.pin_after / kPinChecksPerPeriod);
    if (!slept.ok()) co_return;
    const Instant before = env_.now() - options_.pin_after;
    auto due = [this, before](const MountedInode* inode) {
      const OpenFile& file = *inode->file;
      return !inode->snapshot && !file.pinned && file.looked <= before && !releasing_.contains(inode->id);
    };
    auto pin_due = [](PinnedFiles& self, decltype(due) is_due) -> Task<void> {
      while (true) {
        const auto next = std::ranges::find_if(self.files_.with_descriptors(), is_due);
        if (next == self.files_.with_descriptors().end()) co_return;
        const Status pinned = co_await self.pin_open(**next);
        if (pinned.is(Code::cancelled)) co_return;
      }
    };
    TaskGroup pinning(env_.loop());
    for (auto left = std::min(std::ranges::count_if(files_.with_descriptors(), due), kPinsAtOnce); left > 0; --left)
      pinning.spawn(pin_due(*this, due));
    co_await join_or_cancel(pinning);
  }
}

Task<Status> PinnedFiles::pin_open(MountedInode& inode) {
  FileUse use(files_, inode);
  use->looked = env_.now();  // if this fails, it is repeated later
  CO_RETURN_IF_ERROR(co_await wait_for_release(inode.id));
  CO_RETURN_IF_ERROR(co_await entries_.store(inode));
  const std::uint64_t session = sessions_lost_;
  MountClient::Request<std::string> request = [&](std::string path) {
    use->may_be_pinned = true;
    return session_.pin_open(inode.id, std::move(path), client_.timeout());
  };
  Result<std::string> handle = Code::not_found;
  for (const bool former : {true, false}) {
    const MountedName* name = former ? inode.former.get() : inode.names;
    if (name == nullptr || handle.ok() || !is_outdated(handle.error())) continue;
    const InodePin stays(table_, *name->directory);
    handle = co_await client_.in(*name->directory, name->name, request);
  }
  // It may have a record of its own, from an earlier session.
  if (!handle.ok() && is_outdated(handle.error()) && !use->handle.empty()) handle = co_await request(use->handle);
  if (!handle.ok()) co_return handle.error();
  if (use->handle != *handle) use->reader.reset();
  use->handle = std::move(*handle);
  inode.cache_after = Instant();
  if (session == sessions_lost_) use->pinned = true;
  co_return Status();
}

Task<Status> PinnedFiles::pin(FileUse& use) {
  while (!use->pinned) CO_RETURN_IF_ERROR(co_await pin_open(use.inode()));
  co_return Status();
}

Task<Status> PinnedFiles::wait_for_release(Id file) {
  while (releasing_.contains(file)) CO_RETURN_IF_ERROR(co_await released_.notified());
  co_return Status();
}

Task<void> PinnedFiles::name_gone(MountedInode& inode) {
  if (!inode.file || inode.file->descriptors == 0) co_return;
  FileUse use(files_, inode);
  // The handle may have named the file by this name.
  if (!use->pinned) {
    use->handle.clear();
    use->reader.reset();  // it has the old handle
  }
  // If this fails, the next call or pin_open_files() pins it.
  (void)(co_await files_.refresh(inode, DropPages::later)).ok();
}

void PinnedFiles::release_later(const Id& file) {
  if (!group_.cancelled() && releasing_.insert(file).second) group_.spawn(release_pinned(file));
}

// If no node can be reached for long, the session ends, and the file is released with it.
Task<void> PinnedFiles::release_pinned(Id file) {
  while (true) {
    Status released = co_await session_.release_open(file, client_.timeout());
    if (released.ok() || !may_succeed(released.error())) break;
    released = co_await sleep_for(env_, kReleaseAgain);
    if (!released.ok()) break;
  }
  releasing_.erase(file);
  released_.notify_all();
}

void PinnedFiles::session_lost() {
  ++sessions_lost_;
  for (MountedInode* inode : files_.with_descriptors()) inode->file->pinned = false;
  leases_.recall_all();
}

}  // namespace vnetfs::node

#include "node/client/mount/access_times.h"

#include "base/bounded_tasks.h"
#include "base/deadline.h"
#include "node/client/mount/open_file.h"
#include "node/model/protocol/access_time.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kAccessesAtOnce = 16;
constexpr Duration kAccessCheckPeriod = seconds(1), kAccessStopMax = seconds(5);
}  // namespace

void AccessTimes::note_read(MountedInode& inode) {
  const OpenFile& file = *inode.file;
  const MountedName* name = inode.names;
  // A file that was read ahead, or created under a lease, has no handle.
  const bool by_name = file.handle.empty();
  if (inode.snapshot || group_.cancelled() || (by_name && (name == nullptr || name->directory->handle.empty()))) return;
  const FileTime now = env_.clock().wall_now().time_since_epoch().count();
  const FileStatus status = shown(inode, file.status());
  if (!is_access_due(now, status.accessed, status.modified, status.changed)) return;
  if (pending_.size() >= kPendingMax && !pending_.contains(inode.id)) return;
  Pending& pending = pending_[inode.id];
  pending.path = by_name ? name->directory->handle + '/' + name->name : file.handle;
  pending.version = by_name ? std::optional(file.inode.version) : std::nullopt;
  if (name != nullptr) pending.directory = name->directory->id;
  pending.read = inode.read = now;
  if (!std::exchange(waiting_, true)) group_.spawn(store_later());
}

void AccessTimes::forget(MountedInode& inode) {
  pending_.erase(inode.id);
  inode.read = 0;
}

FileStatus AccessTimes::shown(const MountedInode& inode, FileStatus status) const {
  if (auto pending = pending_.find(inode.id); pending != pending_.end()) {
    status.accessed = std::max(status.accessed, pending->second.read);
  } else if (inode.read != 0 && inode.read >= status.changed) {
    // What the mount keeps of a file does not show that the time was stored, since the version is the same.
    status.accessed = std::max(status.accessed, inode.read);
  }
  return status;
}

Task<void> AccessTimes::store_later() {
  Status alive;
  while (alive.ok() && !pending_.empty()) {
    const Instant due = env_.now() + kStoreAfter;
    do {
      alive = co_await sleep_for(env_, kAccessCheckPeriod);
    } while (alive.ok() && env_.now() < due && pending_.size() < kPendingMax / 2);
    if (alive.ok()) alive = co_await store_all();
  }
  waiting_ = false;
}

Task<Status> AccessTimes::store_all() {
  std::vector<Id> files;
  for (const auto& [file, pending] : pending_) files.push_back(file);
  std::set<Id> refused;
  BoundedTasks requests(env_.loop(), kAccessesAtOnce);
  for (std::size_t i = 0; i < files.size() && requests.ok(); ++i) co_await requests.start(store(files[i], refused));
  const Status stored = co_await requests.join();
  if (stored.is(Code::cancelled)) co_return stored;
  co_return Status();
}

Task<Status> AccessTimes::store(Id file, std::set<Id>& refused) {
  auto found = pending_.find(file);
  if (found == pending_.end()) co_return Status();
  const Pending pending = found->second;
  Status status;
  if (!refused.contains(pending.directory)) {
    Change how = client_.names().change(client_.timeout());
    how.only_if.version = pending.version;
    op::SetAttributes operation{access_by_reading(pending.read), false};
    auto set = co_await client_.files().apply_for_inode(pending.path, std::move(operation), std::move(how));
    if (set.is(Code::cancelled)) co_return Code::cancelled;
    if (set.is(Code::permission_denied)) refused.insert(pending.directory);
    // The cluster is in trouble: this one is given up, and the others wait.
    if (!set.ok() && may_succeed(set.error())) status = set.error();
  }
  found = pending_.find(file);
  if (found != pending_.end() && found->second.read == pending.read) pending_.erase(found);
  co_return status;
}

Task<void> AccessTimes::stop() {
  co_await group_.stop();
  if (!pending_.empty()) (void)(co_await with_timeout<void>(env_, kAccessStopMax, store_all())).ok();
}

}  // namespace vnetfs::node

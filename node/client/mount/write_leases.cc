#include "node/client/mount/write_leases.h"
#include "node/client/mount/open_files.h"
#include "node/model/protocol/client_lease_messages.h"

namespace vnetfs::node {

namespace {

// A lease is returned when the file has not been changed for this time.
constexpr Duration kLeaseIdle = seconds(5);
// If a lease is refused, or recalled as soon as this, other clients use the file, too: then changes are stored at once
// for a while. Both times exceed the pause between the attempts of a client that wants to write.
constexpr Duration kLeaseShort = milliseconds(500), kLeasePause = seconds(1);
constexpr Duration kFlushAgain = milliseconds(200);

}  // namespace

bool FileLeases::has_lease(const OpenFile& file) const {
  return file.lease.state == FileLease::State::held && !file.lease.recalled && session_.valid();
}

bool FileLeases::may_buffer(const OpenFile& file) const {
  if (file.descriptors == 0 || !file.lock_owners.empty()) return true;
  return has_lease(file) || env_.now() < file.opened + options_.lease_after;
}

Task<Status> FileLeases::publish(MountedInode& inode) {
  if (!inode.file || may_buffer(*inode.file)) co_return Status();
  FileUse use(files_, inode);
  FileLease& lease = use->lease;
  const std::uint64_t losses = use->losses;
  const bool wanted = use->unsaved() && !lease.lost && env_.now() >= lease.not_before && !group_.cancelled();
  if (wanted && !inode.buffered && lease.state == FileLease::State::none) {
    lease.state = FileLease::State::acquiring;
    lease.recalled = false;
    group_.spawn(acquire_lease(inode));
  }
  while (lease.state == FileLease::State::acquiring) CO_RETURN_IF_ERROR(co_await use->changed.notified());
  // Bytes that were appended before the grant may not be at the end, if another client had changed the size. A later
  // write would fix them where they are, on top of that client's bytes.
  const WriteBuffer::Pieces& pieces = use->fresh.pieces();
  const bool misplaced =
      use->fresh_appends && !pieces.empty() && pieces.begin()->first != use->sending.size_after(use->inode.size);
  if (!has_lease(*use) || misplaced) CO_RETURN_IF_ERROR(co_await files_.write_back().store(inode));
  if (use->losses != losses) co_return use->loss;
  co_return Status();
}

Task<void> FileLeases::acquire_lease(MountedInode& inode) {
  FileUse use(files_, inode);
  FileLease& lease = use->lease;
  leased_.emplace(inode.id, &inode);
  // Changes that are on their way would recall the lease.
  Status acquired = co_await files_.write_back().hold(inode);
  if (acquired.ok()) {
    acquired = co_await request_lease(use);
    files_.write_back().release(inode);
  }
  lease.state = FileLease::State::held;
  lease.granted = lease.used = env_.now();
  if (!acquired.ok()) lease.not_before = env_.now() + kLeasePause;
  if (!acquired.ok() || lease.recalled || use->descriptors == 0) end_lease(inode);
  use->changed.notify_all();
}

Task<Status> FileLeases::request_lease(FileUse& use) {
  MountedInode& inode = use.inode();
  if (use->write_back.failing()) co_return use->write_back.failure();
  CO_RETURN_IF_ERROR(co_await files_.pins().pin(use));
  CO_ASSIGN_OR_RETURN(net::AcquireWriteLeaseResponse granted, co_await leases_.acquire(inode.id, use->handle));
  use->lease.handle = std::move(granted.handle);
  Status current;
  if (granted.version != use->inode.version) current = co_await files_.refresh(inode, DropPages::later);
  use->lease.etag = use->inode.etag;
  co_return current;
}

void FileLeases::lease_recalled(const Id& file) {
  auto found = leased_.find(file);
  // While the mount stops, leases are not returned, and their files may be gone.
  if (found == leased_.end() || group_.cancelled()) return;
  FileLease& lease = found->second->file->lease;
  const bool soon = lease.state == FileLease::State::acquiring || env_.now() < lease.granted + kLeaseShort;
  if (soon) lease.not_before = env_.now() + kLeasePause;
  end_lease(*found->second);
}

void FileLeases::end_lease(MountedInode& inode) {
  FileLease& lease = inode.file->lease;
  lease.recalled = true;
  if (lease.state != FileLease::State::held || group_.cancelled()) return;
  lease.state = FileLease::State::returning;
  group_.spawn(return_lease(inode));
}

void FileLeases::end_idle_leases() {
  std::vector<Id> idle;
  for (const auto& [id, inode] : leased_)
    if (has_lease(*inode->file) && env_.now() >= inode->file->lease.used + kLeaseIdle) idle.push_back(id);
  for (const Id& id : idle) lease_recalled(id);
}

Task<Status> FileLeases::await_no_lease(FileUse& use) {
  end_lease(use.inode());
  while (use->lease.state != FileLease::State::none) CO_RETURN_IF_ERROR(co_await use->changed.notified());
  co_return Status();
}

Task<void> FileLeases::return_lease(MountedInode& inode) {
  FileUse use(files_, inode);
  FileLease& lease = use->lease;
  // Later changes do not count on the lease.
  const std::uint64_t covered = use->write_back.changes();
  const Instant until = env_.now() + kWriteLeaseRevoked;
  Status stored;
  while (!lease.handle.empty() && use->write_back.stored() < covered && stored.ok()) {
    stored = co_await files_.write_back().store(inode);
    const bool again = !stored.ok() && may_succeed(stored.error()) && env_.now() < until;
    if (again) stored = co_await sleep_for(env_, kFlushAgain);
  }
  // Changes that are on their way under the lease would fail.
  Status quiet = Code::not_found;
  if (!lease.handle.empty()) quiet = co_await files_.write_back().hold(inode);
  if (quiet.ok()) {
    if (use->write_back.stored() < covered) lose_lease(inode);
    lease.handle.clear();
    files_.write_back().release(inode);
  }
  co_await leases_.give_back(inode.id);
  leased_.erase(inode.id);
  lease.state = FileLease::State::none;
  use->changed.notify_all();
}

void FileLeases::lose_lease(MountedInode& inode) {
  FileLease& lease = inode.file->lease;
  if (lease.handle.empty()) return;
  lease.handle.clear();
  lease.lost = true;
  ++lease.losses;
  end_lease(inode);
}

}  // namespace vnetfs::node

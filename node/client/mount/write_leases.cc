#include "node/client/mount/write_leases.h"
#include "node/client/mount/open_files.h"

namespace vnetfs::node {

namespace {

// A lease is returned when the file has not been changed for this time.
constexpr Duration kLeaseIdle = seconds(5);
static_assert(kLeaseIdle < kWriteLeaseTrusted);
// If a lease is refused, or recalled as soon as this, other clients use the file, too: then changes are stored at once
// for a while. Both times exceed the pause between the attempts of a client that wants to write.
constexpr Duration kLeaseShort = milliseconds(500), kLeasePause = seconds(1);
// A move to another partition fails if the file changes during its transaction. So after so many changes between two
// such recalls, the next one waits for longer than the pause between the attempts of a member.
constexpr std::uint64_t kChangesWithoutPause = 100;
constexpr Duration kQuietAfterRecall = milliseconds(80);
constexpr Duration kFlushAgain = milliseconds(200);
// After an outage of this length, the lease is left to be revoked.
constexpr Duration kLeaseReturnedWithin = std::chrono::minutes(15);

Task<Result<Inode>> send_lease_step(MountClient& client, std::string path, Change change) {
  return client.files().apply_for_inode(std::move(path), op::SetAttributes{.follow = false}, std::move(change));
}

// For a lease that could not be returned in time. Until its revocation it would block all changes of the file,
// including those of this mount.
Task<void> keep_ending_lease(Env& env, MountClient& client, std::string path, LeaseUse end) {
  const Instant until = env.now() + kLeaseReturnedWithin;
  while (env.now() < until) {
    const Status slept = co_await sleep_for(env, kFlushAgain);
    if (!slept.ok()) co_return;
    Change change = client.names().change(kLeaseRequestTimeout);
    change.lease = end;
    const Result<Inode> ended = co_await send_lease_step(client, path, std::move(change));
    if (ended.ok() || !may_succeed(ended.error())) co_return;
  }
}

}  // namespace

bool FileLeases::has_lease(const OpenFile& file) const {
  const FileLease& lease = file.lease;
  return lease.state == FileLease::State::held && !lease.recalled && session_.valid() &&
         env_.now() < lease.confirmed + kWriteLeaseTrusted;
}

bool FileLeases::may_buffer(const MountedInode& inode) const {
  const OpenFile& file = *inode.file;
  if (file.has_unacknowledged()) return false;
  if (file.descriptors == 0 || has_lease(file)) return true;
  // Other clients cannot find a buffered file before they have recalled a lease under which it may be changed.
  const BufferedEntry* entry = inode.buffered.get();
  if (entry == nullptr || (entry->sent && !entry->leased)) return false;
  return entries_.leases().is_open(*entry->directory);
}

Task<Status> FileLeases::publish(MountedInode& inode) {
  if (!inode.file || !inode.file->has_unacknowledged()) co_return Status();
  FileUse use(files_, inode);
  FileLease& lease = use->lease;
  const std::uint64_t losses = use->losses;
  CO_RETURN_IF_ERROR(co_await entries_.store(inode));
  if (env_.now() < lease.quiet_until) CO_RETURN_IF_ERROR(co_await sleep_for(env_, lease.quiet_until - env_.now()));
  const bool wanted = use->unsaved() && !lease.lost && env_.now() >= lease.not_before && !group_.cancelled();
  if (wanted && lease.state == FileLease::State::none) {
    lease.state = FileLease::State::acquiring;
    lease.recalled = false;
    group_.spawn(acquire_lease(inode));
  }
  while (lease.state == FileLease::State::acquiring) CO_RETURN_IF_ERROR(co_await use->changed.notified());
  // Bytes that were appended before the grant may not be at the end, if another client had changed the size. A later
  // write would fix them where they are, on top of that client's bytes.
  const WriteBuffer::Pieces& pieces = use->fresh.pieces();
  const bool misplaced =
      (use->fresh_appends && !pieces.empty() && pieces.begin()->first != use->sending.size_after(use->inode.size)) ||
      (use->sending_appends && !use->sending.empty() && use->sending.pieces().begin()->first != use->inode.size);
  if (has_lease(*use) && !misplaced) {
    use->acknowledged = lease.covered = use->write_back.changes();
    files_.note_shown(inode);
  } else {
    CO_RETURN_IF_ERROR(co_await files_.write_back().store(inode));
  }
  if (use->losses != losses) co_return use->loss;
  co_return Status();
}

void FileLeases::note_granted(MountedInode& inode, Instant confirmed) {
  FileLease& lease = inode.file->lease;
  lease.state = FileLease::State::held;
  lease.granted = lease.used = env_.now();
  lease.confirmed = confirmed;
  lease.etag = inode.file->inode.etag;
  lease.ending = false;
  const bool usable = lease.in_inode && confirmed != Instant() && leases_.is_heard(inode.id);
  if (!usable || lease.recalled || inode.file->descriptors == 0) end_lease(inode);
}

void FileLeases::adopt(MountedInode& inode, Instant confirmed) {
  // If it was closed meanwhile, the lease is returned.
  const FileUse use(files_, inode);
  FileLease& lease = inode.file->lease;
  lease.in_inode = leases_.held(inode.id).lease;
  lease.covered = inode.file->write_back.changes();
  lease.recalled = false;
  leased_.emplace(inode.id, &inode);
  inode.named_at = env_.now();
  note_granted(inode, confirmed);
}

Task<void> FileLeases::acquire_lease(MountedInode& inode) {
  FileUse use(files_, inode);
  leased_.emplace(inode.id, &inode);
  // Changes that are on their way would recall the lease.
  Status acquired = co_await files_.write_back().hold(inode);
  const Instant asked = env_.now();
  if (acquired.ok()) {
    Result<WriteLease> lease = use->write_back.failure();
    if (!use->write_back.failing()) lease = co_await leases_.prepare(inode.id, env_.random().id());
    if (lease.ok()) acquired = co_await request_lease(use, *lease);
    if (!lease.ok()) acquired = lease.error();
    files_.write_back().release(inode);
  }
  if (!acquired.ok()) use->lease.not_before = env_.now() + kLeasePause;
  note_granted(inode, acquired.ok() ? asked : Instant());
  use->changed.notify_all();
}

Task<Result<Inode>> FileLeases::send(FileUse& use, LeaseUse step, Duration timeout) {
  Change change = client_.names().change(timeout);
  change.lease = step;
  entries_.leases().uncover(use.inode());
  std::string path = use->handle;
  if (path.empty()) {
    CO_ASSIGN_OR_RETURN(path, co_await client_.path_of(use.inode()));
    // Only the version distinguishes the file from another one with its name.
    if (step.step == LeaseStep::take) change.only_if.version = use->inode.version;
  }
  co_return co_await send_lease_step(client_, std::move(path), std::move(change));
}

Task<Status> FileLeases::request_lease(FileUse& use, WriteLease lease) {
  const LeaseUse take{LeaseStep::take, lease};
  Result<Inode> granted = co_await send(use, take, kLeaseRequestTimeout);
  if (!granted.ok() && is_outdated(granted.error())) {
    CO_RETURN_IF_ERROR(co_await files_.refresh(use.inode(), DropPages::later));
    granted = co_await send(use, take, kLeaseRequestTimeout);
  }
  // Otherwise it may have been granted.
  if (granted.ok() || may_succeed(granted.error())) use->lease.in_inode = lease;
  if (!granted.ok()) co_return granted.error();
  if (granted->lease && granted->lease->recalled) use->lease.recalled = true;
  if (granted->version == use->inode.version) co_return Status();
  co_return co_await files_.refresh(use.inode(), DropPages::later);
}

std::optional<LeaseUse> FileLeases::for_request(OpenFile& file, bool last) {
  FileLease& lease = file.lease;
  if (!lease.in_inode) return std::nullopt;
  const bool ends = last && lease.state == FileLease::State::returning && file.fresh.empty();
  lease.ending = ends && !file.write_back.batch()->is_retry;
  return LeaseUse{lease.ending ? LeaseStep::end : LeaseStep::keep, *lease.in_inode, file.status().changed};
}

void FileLeases::confirm(MountedInode& inode, const Inode& found, Instant sent) {
  FileLease& lease = inode.file->lease;
  if (lease.state != FileLease::State::held || !found.lease || !lease.in_inode) return;
  if (found.lease->hold != lease.in_inode->hold) return;
  if (found.lease->recalled) return lease_recalled(inode.id);
  lease.confirmed = std::max(lease.confirmed, sent);
}

void FileLeases::lease_recalled(const Id& file) {
  auto found = leased_.find(file);
  // While the mount stops, leases are not returned, and their files may be gone.
  if (found == leased_.end() || group_.cancelled()) return;
  FileLease& lease = found->second->file->lease;
  const bool soon = lease.state == FileLease::State::acquiring || env_.now() < lease.granted + kLeaseShort;
  if (soon) {
    const std::uint64_t changes = found->second->file->write_back.changes();
    const bool again = env_.now() < lease.not_before + kLeasePause;
    if (changes - std::exchange(lease.contended, changes) >= kChangesWithoutPause && again)
      lease.quiet_until = env_.now() + kQuietAfterRecall;
    lease.not_before = env_.now() + kLeasePause;
  }
  end_lease(*found->second);
}

void FileLeases::end_lease(MountedInode& inode) {
  if (inode.file->interception.granted) before_end(inode);
  FileLease& lease = inode.file->lease;
  lease.recalled = true;
  if (lease.state != FileLease::State::held || group_.cancelled()) return;
  lease.state = FileLease::State::returning;
  group_.spawn(return_lease(inode));
}

void FileLeases::end_idle_leases() {
  std::vector<Id> idle;
  for (const auto& [id, inode] : leased_) {
    FileLease& lease = inode->file->lease;
    // A program that waits for the link is not idle.
    if (!inode->file->sending.empty() && !inode->file->write_back.failing()) lease.used = env_.now();
    if (lease.state == FileLease::State::held && env_.now() >= lease.used + kLeaseIdle) idle.push_back(id);
  }
  for (const Id& id : idle) lease_recalled(id);
}

Task<Status> FileLeases::await_no_lease(MountedInode* inode) {
  if (inode == nullptr || !inode->file) co_return Status();
  FileUse use(files_, *inode);
  // It may get a lease with its entry.
  CO_RETURN_IF_ERROR(co_await entries_.store(*inode));
  end_lease(*inode);
  const std::uint64_t failures = use->write_back.failures();
  while (use->lease.state != FileLease::State::none && use->lease.recalled) {
    if (use->write_back.failures() != failures && use->unsaved() && may_succeed(use->write_back.failure()))
      co_return use->write_back.failure();
    CO_RETURN_IF_ERROR(co_await use->changed.notified());
  }
  co_return Status();
}

Task<Status> FileLeases::hold_unleased(MountedInode& inode) {
  while (true) {
    CO_RETURN_IF_ERROR(co_await await_no_lease(&inode));
    CO_RETURN_IF_ERROR(co_await files_.write_back().hold(inode));
    if (!inode.file->lease.in_inode) co_return Status();
    // A program keeps writing.
    inode.file->lease.not_before = env_.now() + kLeasePause;
    files_.write_back().release(inode);
  }
}

Task<void> FileLeases::return_lease(MountedInode& inode) {
  FileUse use(files_, inode);
  FileLease& lease = use->lease;
  const Instant until = env_.now() + kWriteLeaseRevoked;
  Status stored;
  while (lease.in_inode && use->write_back.stored() < lease.covered && stored.ok()) {
    stored = co_await files_.write_back().store(inode);
    const bool again = !stored.ok() && may_succeed(stored.error()) && env_.now() < until;
    if (again) stored = co_await sleep_for(env_, kFlushAgain);
  }
  // Changes under the lease would fail, and others would recall it.
  Status quiet = Code::not_found;
  if (lease.in_inode) quiet = co_await files_.write_back().hold(inode);
  if (quiet.ok()) {
    if (lease.in_inode) {
      const LeaseUse end{LeaseStep::end, *lease.in_inode};
      const Result<Inode> ended = co_await send(use, end, std::min(client_.timeout(), kWriteLeaseRevoked));
      // Otherwise, a lease that remains is revoked when a client needs the file.
      if (!ended.ok() && may_succeed(ended.error()) && !use->handle.empty() && !group_.cancelled())
        group_.spawn(keep_ending_lease(env_, client_, use->handle, end));
      lose_lease(inode);
    }
    files_.write_back().release(inode);
  }
  leases_.forget(inode.id);
  leased_.erase(inode.id);
  lease.state = FileLease::State::none;
  use->changed.notify_all();
}

void FileLeases::lose_lease(MountedInode& inode) {
  OpenFile& file = *inode.file;
  if (file.interception.granted) before_end(inode);
  if (!std::exchange(file.lease.in_inode, std::nullopt)) return;
  if (file.write_back.stored() < file.lease.covered) {
    file.lease.lost = true;
    ++file.lease.losses;
  }
  end_lease(inode);
}

}  // namespace vnetfs::node

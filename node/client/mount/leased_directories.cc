// Acquiring and returning the write leases under which entries are buffered.
#include "base/decrease.h"
#include "base/yield.h"
#include "node/client/mount/buffered_entries.h"
#include "node/client/mount/open_file.h"
#include "node/model/protocol/client_lease_messages.h"
#include "node/model/schema/write_lease.h"

namespace vnetfs::node {

namespace {

constexpr Duration kDirectoryIdle = seconds(1), kDirectoriesChecked = milliseconds(250);
// Beyond so many leases, those that were not used for the longest time end.
constexpr std::size_t kLeasesInUseMax = 256;
// How long a directory is not leased: after something else than making entries was done with it, and after a refusal.
constexpr Duration kLeasedAgain = seconds(1), kAskedAgain = seconds(30);
// A member lists so many names for a lease in the time that it takes to create one file.
constexpr unsigned kNamesForCreation = 1000;
// Programs wait for a lease for this time, and then go on without it.
constexpr Duration kGrantAwaited = milliseconds(250);
}  // namespace

bool BufferedEntries::is_leased(const MountedInode& directory) const {
  return is_held(directory) && !directory.lease->ended;
}

bool BufferedEntries::is_held(const MountedInode& directory) const {
  const DirectoryLease* lease = directory.lease.get();
  if (lease == nullptr || lease->state != DirectoryLease::State::held || !session_.valid()) return false;
  return (directory.buffered && !directory.buffered->sent) || env_.now() < lease->confirmed + kWriteLeaseTrusted;
}

void BufferedEntries::note_created(MountedInode& directory, MountedInode& created) {
  if (options_.lease_after == 0) return;
  const Instant now = env_.now();
  if (now >= directory.created_at + options_.pause_max) directory.creations = 0;
  const unsigned needed = options_.lease_after + directory.leased_names / kNamesForCreation;
  directory.creations = std::min(directory.creations + 1, needed);
  directory.created_at = now;
  if (created.directory()) {
    // The program goes on in it. A quota that is the reason for a refusal applies there, too.
    created.creations = leased_.empty() ? directory.creations : options_.lease_after;
    created.created_at = now;
    if (directory.lease_after > now + kLeasedAgain) created.lease_after = directory.lease_after;
  }
  const bool wanted = directory.creations == needed && !directory.lease && !is_stuck();
  if (!wanted || now < directory.lease_after || group_.cancelled()) return;
  add_lease(directory).hold = env_.random().id();
  group_.spawn(acquire(directory));
  limit_leases();
}

void BufferedEntries::limit_leases() {
  if (leased_.size() > kLeasesInUseMax) end_lease(*leased_.front());
}

DirectoryLease& BufferedEntries::add_lease(MountedInode& directory) {
  table_.pin(directory);
  directory.lease = std::make_unique<DirectoryLease>();
  directory.lease->used = directory.lease->confirmed = env_.now();
  directory.lease->place = leased_.insert(leased_.end(), &directory);
  if (!std::exchange(ending_idle_, true)) group_.spawn(end_idle_leases());
  return *directory.lease;
}

void BufferedEntries::remove_lease(MountedInode& directory) {
  DirectoryLease& lease = *directory.lease;
  CHECK_MSG(lease.buffered.empty() && !directory.buffered, "a lease ends after its entries are stored or lost");
  (lease.ended ? ending_ : leased_).erase(lease.place);
  decrease(names_, lease.stored.size());
  if (!lease.stored.empty()) directory.leased_names = static_cast<unsigned>(lease.stored.size());
  directory.lease.reset();
  table_.unpin(directory);
  changed_.notify_all();
}

Task<void> BufferedEntries::acquire(MountedInode& directory) {
  MountClient::Request<net::LeaseDirectoryResponse> request = [this, &directory](std::string path) {
    return leases_.acquire_directory(directory.id, directory.lease->hold, std::move(path));
  };
  auto granted = co_await client_.at<net::LeaseDirectoryResponse>(directory, std::move(request));
  if (!granted.ok()) {
    const bool soon = granted.is(Code::in_use) || may_succeed(granted.error());
    directory.lease_after = env_.now() + (soon ? kLeasedAgain : kAskedAgain);
    co_return remove_lease(directory);
  }
  DirectoryLease& lease = *directory.lease;
  lease.state = DirectoryLease::State::held;
  lease.granted = env_.now();
  lease.inode = std::move(granted->inode);
  lease.stored_modified = lease.inode.attributes.modified;
  lease.defaults = granted->defaults;
  lease.stored.insert(granted->names.begin(), granted->names.end());
  names_ += lease.stored.size();
  return_if_done(directory);
  changed_.notify_all();
}

// A request would recall the lease.
Task<Status> BufferedEntries::await_grant(MountedInode& directory) {
  auto is_awaited = [&](const DirectoryLease& lease) {
    return lease.state == DirectoryLease::State::acquiring && !lease.ended && env_.now() < lease.used + kGrantAwaited;
  };
  while (directory.lease && is_awaited(*directory.lease)) CO_RETURN_IF_ERROR(co_await changed_.notified());
  co_return Status();
}

// A program that makes a tree returns to the directories above.
void BufferedEntries::note_used(MountedInode& directory) {
  const Instant now = env_.now();
  MountedInode* at = &directory;
  // Names that other clients have changed may form a cycle.
  for (std::size_t left = leased_.size(); left > 0 && at != nullptr && is_leased(*at); --left) {
    at->lease->used = now;
    leased_.splice(leased_.end(), leased_, at->lease->place);
    at = at->names != nullptr ? at->names->directory : nullptr;
  }
}

Task<void> BufferedEntries::end_idle_leases() {
  while (!leased_.empty() || !ending_.empty()) {
    const Status slept = co_await sleep_for(env_, kDirectoriesChecked);
    if (!slept.ok()) break;
    while (!leased_.empty() && env_.now() >= leased_.front()->lease->used + kDirectoryIdle) end_lease(*leased_.front());
    // Some wait for a limited time.
    changed_.notify_all();
  }
  ending_idle_ = false;
}

void BufferedEntries::end_lease(MountedInode& directory) {
  DirectoryLease& lease = *directory.lease;
  if (lease.ended) return;
  lease.ended = env_.now();
  ending_.splice(ending_.end(), leased_, lease.place);
  make_due(directory);
  for (const auto& [name, inode] : lease.buffered) make_due(*inode);
  return_if_done(directory);
}

void BufferedEntries::return_if_done(MountedInode& directory) {
  DirectoryLease& lease = *directory.lease;
  const bool stored = !directory.buffered && lease.buffered.empty() && !lease.storing;
  if (!lease.ended || !stored || lease.state != DirectoryLease::State::held || group_.cancelled()) return;
  lease.state = DirectoryLease::State::returning;
  group_.spawn(return_lease(directory));
}

Task<void> BufferedEntries::return_lease(MountedInode& directory) {
  // The caller still uses the lease.
  co_await yield(env_.loop());
  co_await directories_.expire(directory);
  co_await leases_.return_directory(directory.id);
  remove_lease(directory);
}

Task<Status> BufferedEntries::flush_pending(MountedInode& directory) {
  if (!directory.lease) co_return Status();
  const InodePin stays(table_, directory);
  const std::uint64_t failures = directory.lease->failures;
  directory.lease_after = env_.now() + kLeasedAgain;
  end_lease(directory);
  // One that is still to be granted has no entries.
  while (directory.lease && directory.lease->ended && directory.lease->state != DirectoryLease::State::acquiring) {
    if (directory.lease->failures != failures) co_return directory.lease->failure;
    CO_RETURN_IF_ERROR(co_await changed_.notified());
  }
  co_return Status();
}

void BufferedEntries::recalled(const Id& id) {
  MountedInode* directory = table_.find(id);
  if (directory == nullptr || !directory->lease) return;
  directory->lease_after = env_.now() + kLeasedAgain;
  end_lease(*directory);
}

Task<Status> BufferedEntries::end_leases() {
  while (!leased_.empty()) end_lease(*leased_.front());
  co_return co_await store_all();
}

}  // namespace vnetfs::node

// The locks of programs on open files.
#pragma once

#include "node/client/mount/open_files_part.h"

namespace vnetfs::node {

class FileLocker : OpenFilesPart {
 public:
  explicit FileLocker(const OpenFilesPart& shared) : OpenFilesPart(shared) {}

  // Locks, which apply to all mounts. Acquiring one shows what was written under it before. `expired` if the owner has
  // lost locks of this file, until it has released them. `ticket`: from the session, to interrupt a request that waits;
  // 0: do not wait. Locks of flock() belong to `use`, others to the owner that the kernel names.
  Task<Result<net::LockOutcome>> lock(FileUse& use, AdvisoryLock wanted, ClientSession::Ticket ticket);
  Task<Status> unlock(FileUse& use, AdvisoryLock range);
  // Releases all ranges that a program has locked, because it has closed the file.
  Task<Status> unlock_closed(FileUse& use, std::uint64_t owner);
  // Releases the locks that are left when an open file is closed for the last time: those that belong to it.
  Task<Status> unlock_all(FileUse& use);
  // Returns the lock that would block this one, if any.
  Task<Result<std::optional<AdvisoryLock>>> test_lock(FileUse& use, AdvisoryLock wanted);
  static Error locks_lost();
  bool lost_locks(const LockOwner& owner) const;
  // True if changes of the file were made under a lock that was lost.
  bool lost_locks(const OpenFile& file) const;
  // After a change through this handle of a lock was refused. Fails if locks were lost.
  Task<Status> check_locks(OpenFile& file, std::string refused);

 private:
  // The number of a lock's owner; 0 if it has none yet.
  static std::uint64_t find_owner(const FileUse& use, const AdvisoryLock& lock);
  std::uint64_t number_owner(FileUse& use, const AdvisoryLock& lock);
  // From here on, the owners of locks have their own numbers.
  Task<Status> release_lock(FileUse& use, AdvisoryLock range);
  Task<Status> store_before_unlock(FileUse& use, std::uint64_t owner);
  Task<void> unlock_later(MountedInode& inode, AdvisoryLock range);

  std::uint64_t last_lock_owner_ = 0;
};

}  // namespace vnetfs::node

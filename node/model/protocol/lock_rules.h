// The rules of file locks, as in POSIX: functions on the list of a file's locks.
#pragma once

#include <map>
#include <set>

#include "node/model/schema/session.h"

namespace vnetfs::node {

// Extends a lock of flock() to the whole file. `invalid_argument` if the range is empty.
Status complete(AdvisoryLock& lock);
// Locks of one owner do not block each other.
bool same_owner(const AdvisoryLock& a, const AdvisoryLock& b);
// A held lock that blocks `wanted`; null if there is none.
const AdvisoryLock* blocker(const FileLocks& locks, const AdvisoryLock& wanted);

// Adds a lock that nothing blocks. It replaces what its owner has in this range, and takes over its hold, if any.
void take(FileLocks& locks, AdvisoryLock lock);
// Releases the range for its owner, which may split a lock. Returns whether there was anything to release.
bool release(FileLocks& locks, const AdvisoryLock& range);
// Removes all locks and waiting requests of a session.
void release_session(FileLocks& locks, const Id& session);
// A lock that stands for this lease; null if there is none.
const AdvisoryLock* find_lease(const FileLocks& locks, const WriteLease& lease);
// Replaces the locks of the lease's session by two that block all others. Returns false if another session has some, or
// if a request waits.
bool grant_lease(FileLocks& locks, const WriteLease& lease, const Id& hold);
// Replaces those two by these locks, as far as they do not block each other. Returns whether there was such a lease.
bool return_lease(FileLocks& locks, const WriteLease& lease, std::vector<AdvisoryLock> granted);
// Removes a waiting request. Returns whether there was one.
bool withdraw(FileLocks& locks, const Id& session, std::uint64_t ticket);
bool waits(const FileLocks& locks, const Id& session, std::uint64_t ticket);

// True when an owner of a lock that blocks `wanted` waits, directly or through others, for the owner of `wanted`. As in
// Linux, only for locks of fcntl().
bool would_deadlock(const FileLocks& locks, const AdvisoryLock& wanted);

// True if the change gives the access key more shared locks, or requests for them, than it leaves places to others.
// They need only read permission.
bool exceeds_share(const FileLocks& before, const FileLocks& after, KeyTag key);
// Locks and waiting requests.
std::map<Id, std::size_t> counts_by_session(const FileLocks& locks);

// The ids of all holds.
std::set<Id> holds(const FileLocks& locks);

}  // namespace vnetfs::node

// Acquires and releases the locks of files, which are records beside their inodes. Any member can do that for any file.
// Requests that wait are served soonest if all requests for a file go to the same member.
#pragma once

#include <functional>
#include <map>

#include "base/env.h"
#include "base/lru_cache.h"
#include "node/model/protocol/lock_answer.h"
#include "node/server/namespace/lease_guard.h"
#include "node/server/namespace/tree.h"
#include "node/server/references/stored_record.h"
#include "node/server/sessions/key_limit.h"
#include "node/server/sessions/session_registry.h"

namespace vnetfs::node {

class LockManager {
 public:
  // The arguments must outlive it. `of_key_max`: locks and waiting requests of one access key through this member.
  LockManager(Tree& tree, dht::Records& records, SessionRegistry& sessions, std::size_t of_key_max);

  // A change fails if its client has cancelled the `attempt` (node/model/schema/attempt.h). The locks of a file take
  // the space of the last `tenant` that has asked for one.
  //
  // Without a ticket, returns at once if the lock is blocked. With one, waits for up to `wait`; call it again with the
  // same ticket to wait longer, or withdraw().
  Task<Result<LockAnswer>> lock(Id file, AdvisoryLock wanted, std::uint64_t ticket, Duration wait, Duration timeout,
                                std::optional<Id> attempt = std::nullopt, TenantTag tenant = std::nullopt);
  // Returns only whether the lock would be blocked.
  Task<Result<LockAnswer>> test(Id file, AdvisoryLock wanted, Duration timeout);
  // Like lock() without a ticket, or like test(). A shared lock of another session counts only once that session has
  // been renewed after the call began; `undecided` if it was neither renewed nor has ended within `wait`, or
  // if a lease was not returned.
  Task<Result<LockAnswer>> try_lock(Id file, AdvisoryLock wanted, bool only_test, Duration wait, Duration timeout,
                                    std::optional<Id> attempt = std::nullopt, TenantTag tenant = std::nullopt);
  // Releases the range for its owner.
  Task<Status> unlock(Id file, AdvisoryLock range, Duration timeout, std::optional<Id> attempt = std::nullopt);
  Task<Status> withdraw(Id file, Id session, std::uint64_t ticket, Duration timeout,
                        std::optional<Id> attempt = std::nullopt);
  // See LeaseLocksRequest.
  Task<Result<LockAnswer>> grant_lease(Id file, WriteLease lease, Duration timeout, std::optional<Id> attempt,
                                       TenantTag tenant = std::nullopt);
  Task<Status> return_lease(Id file, WriteLease lease, std::vector<AdvisoryLock> granted, Duration timeout,
                            std::optional<Id> attempt);
  // Removes all locks of sessions that have ended.
  Task<Status> release_sessions(Id file, std::vector<Id> sessions, Duration timeout);

 private:
  using Known = StoredRecord<FileLocks>;
  Task<Result<Known>> read(Id file, Instant deadline);
  Task<Result<std::size_t>> read_count(Id file, Id session, Duration timeout);
  // Replaces the locks unless they have changed. Returns whether it did. `too_large` if a key would have too many.
  Task<Result<bool>> replace(Id file, Known before, FileLocks after, Instant deadline, std::optional<Id> attempt);
  // Applies `edit` until no other change interferes. It returns false if there is nothing to change.
  using Edit = std::function<bool(FileLocks&)>;
  Task<Status> change(Id file, Edit edit, Duration timeout, std::optional<Id> attempt);
  // The lock that blocks `wanted`, if any. Removes locks of sessions that have ended, and recalls a lease.
  Task<Result<std::optional<AdvisoryLock>>> blocker_now(Id file, FileLocks& locks, const AdvisoryLock& wanted,
                                                        Instant deadline);
  // Whether the session was renewed since it had the version in `first`, to which it is added.
  Task<Result<bool>> is_alive(Id file, Id session, std::map<Id, dht::Version>& first, Instant deadline);
  // Returns when a lock of the file was released through this member, at the latest after this time.
  Task<Status> wait_for_release(Id file, Duration limit);
  // Wakes the requests that wait for a lock of the file, if one was released.
  void wake_waiting(const Id& file, const FileLocks& before, const FileLocks& after);

  Env& env_;
  Tree& tree_;
  dht::Records& records_;
  SessionRegistry& sessions_;
  LeaseGuard* const leases_;  // may be null
  KeyLimit limit_;
  std::multimap<Id, WaitPoint*> waiting_;  // by file, in order of arrival; each lives in the frame of its wait
  static constexpr std::size_t kAliveMax = 16 * 1024;
  // By file and session: when is_alive() last saw a renewal.
  LruCache<std::pair<Id, Id>, Instant> alive_{kAliveMax};
};

}  // namespace vnetfs::node

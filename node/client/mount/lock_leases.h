// Grants locks without requests, while no other machine uses the locks of a file. The cluster then has a lease in
// their place, which it recalls when another client asks for a lock (node/server/sessions/README.md).
#pragma once

#include <map>

#include "node/client/mount/open_files_part.h"

namespace vnetfs::node {

class LockLeases : OpenFilesPart {
 public:
  explicit LockLeases(const OpenFilesPart& shared) : OpenFilesPart(shared) {}

  // As those of ClientSession, but the owners in the OpenFile count while it has a lease. The caller notes a lock that
  // is granted there before it waits for anything else.
  Task<Result<LockAnswer>> lock(FileUse& use, AdvisoryLock wanted, ClientSession::Ticket ticket);
  Task<Result<std::optional<AdvisoryLock>>> test(FileUse& use, AdvisoryLock wanted);
  // Call it right after the range was removed from its owner.
  Task<Status> unlock(FileUse& use, AdvisoryLock range);
  void interrupt(ClientSession::Ticket ticket);
  void recalled(const Id& hold);

 private:
  void acquire_if_useful(MountedInode& inode);
  Task<void> hold(MountedInode& inode);
  Task<void> await_end(LockLease& lease, Event& changed);
  Task<Status> return_lease(FileUse& use, net::LeaseLocksRequest request);
  // Returns whether the file has a lease that can be relied on. Otherwise it has none.
  Task<Result<bool>> await_settled(FileUse& use, ClientSession::Ticket ticket);
  bool is_interrupted(ClientSession::Ticket ticket) const;
  // The locks on the file that the present session holds or waits for.
  FileLocks locks_of(OpenFile& file) const;
  Task<Result<std::optional<LockAnswer>>> lock_here(FileUse& use, AdvisoryLock wanted, ClientSession::Ticket ticket);

  struct Waiter {
    OpenFile* file = nullptr;
    AdvisoryLock lock;
    bool interrupted = false;
  };
  std::map<ClientSession::Ticket, Waiter> waiters_;
  std::map<Id, OpenFile*> leased_;  // by the holds of their leases
};

}  // namespace vnetfs::node

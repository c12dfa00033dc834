// A client's session in the cluster: locks, and files that stay while this client has them open, belong to it. The
// session is opened when it is needed, and renewed until stop(). node/server/sessions/README.md explains it.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "base/semaphore.h"
#include "base/task_group.h"
#include "node/client/remote/file_attempts.h"
#include "node/client/remote/remote_metadata_client.h"
#include "node/client/remote/session.h"
#include "node/model/protocol/lock_answer.h"
#include "node/model/protocol/session_messages.h"

namespace vnetfs::node {

// Shown by `vortex mounts`.
struct ClientDescription {
  std::string program, host, mount_point;
  std::uint64_t process = 0;
};

class ClientSession {
 public:
  // The arguments must outlive it.
  ClientSession(Env& env, Session& members, RemoteMetadataClient& files, ClientDescription client);
  // Ends the session: everything that belongs to it is released.
  Task<void> stop();
  Session& members() { return members_; }

  // Called when the session is lost, because the cluster could not be reached for too long: its locks are released, and
  // removed files that it had open are gone. The next operation opens a new session.
  void on_lost(std::function<void()> observer) { on_lost_ = std::move(observer); }
  // False when there is no session, or when others may end it, because it could not be renewed in time: do not rely on
  // its locks until secure() has succeeded.
  bool valid() const;
  // Opens or renews the session if it is not valid.
  Task<Status> secure(Duration timeout);
  // The same; returns its secret.
  Task<Result<Id>> session(Duration timeout);

  // -- open files --
  // Keeps an open file, whichever client removes its last name. `path` and the result are as in PinOpenFile.
  Task<Result<std::string>> pin_open(Id file, std::string path, Duration timeout);
  Task<Status> release_open(Id file, Duration timeout);

  // -- locks --
  using Ticket = std::uint64_t;
  Ticket new_ticket() { return ++last_ticket_; }
  // The session of a lock is set by this class. `handle`: from LookUpFile.
  // Does not wait for a lock that blocks it; for a shared one only until its client is known to be alive or dead.
  // With a ticket, waits until the lock is granted or would cause a deadlock, or until interrupt(); then the outcome is
  // `withdrawn`. Do not cancel the task instead: the lock might be granted nevertheless. Fails with `expired` when the
  // session is lost.
  Task<Result<LockAnswer>> lock(Id file, std::string handle, AdvisoryLock wanted, Ticket ticket = 0);
  void interrupt(Ticket ticket);
  // Returns the lock that would block this one, if any. Waits like lock() without a ticket.
  Task<Result<std::optional<AdvisoryLock>>> test_lock(Id file, std::string handle, AdvisoryLock wanted,
                                                      Duration timeout);
  // Releases the range for its owner. Repeats this until a member has answered, or the session is lost.
  Task<Status> unlock(Id file, AdvisoryLock range);
  // Acquires or returns a lease on locks, with the same repetitions. `expired` when the session is lost.
  Task<Result<net::LockFileResponse>> lease_locks(net::LeaseLocksRequest request);

 private:
  struct Waiting {
    net::UnlockFileRequest withdrawal;
    bool interrupted = false;
  };
  Task<Status> renew(Duration timeout);
  Task<void> keep_renewed();
  void lose();
  Task<Result<LockAnswer>> ask(NodeSelector& member, Id file, net::LockFileRequest request, Duration timeout);
  Task<Status> ask(NodeSelector& member, net::UnlockFileRequest request, Duration timeout);
  Task<void> end_waiting(Ticket ticket, net::UnlockFileRequest withdrawal);

  Env& env_;
  Session& members_;
  RemoteMetadataClient& files_;
  const ClientDescription client_;
  std::function<void()> on_lost_;
  std::optional<Id> secret_;  // of the current session
  Instant renewed_{};         // when the last successful renewal began
  std::uint64_t renewals_ = 0;
  FileTime opened_ = 0;
  bool renewing_ = false;  // keep_renewed() is running
  Semaphore one_renewal_;
  FileAttempts attempts_;
  Ticket last_ticket_ = 0;
  std::map<Ticket, Waiting> waiting_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node

// Serves client sessions, locks, and files that stay while they are open.
#pragma once

#include "net/dispatcher.h"
#include "node/server/scan/partition_scan.h"
#include "node/server/service/file_service.h"
#include "node/server/sessions/lock_manager.h"
#include "node/server/sessions/session_registry.h"

namespace vnetfs::node {

class SessionService {
 public:
  // The arguments must outlive it. `of_key_max`: locks of one access key through this member, and as many open files
  // and cancelled attempts.
  SessionService(FileService& files, dht::Records& records, std::size_t of_key_max = KeyLimit::kDefaultMax);

  void serve(net::Dispatcher& dispatcher);

  // As in SessionRegistry, but a new session needs space of its tenant.
  Task<Status> renew(Id session, SessionRecord record, Duration timeout);
  // The file stays for the session, whichever client removes it, until it is released.
  // `path` and the result are as in PinOpenFile.
  Task<Result<std::string>> pin_open(Caller caller, Id session, std::string path, Id file, Duration timeout,
                                     std::optional<Id> attempt = std::nullopt);
  Task<Status> release_open(Id file, Id session, Duration timeout, std::optional<Id> attempt);
  struct LockRequest {
    Id session;  // its id
    std::string handle;
    AdvisoryLock lock;  // its session is ignored
    bool test = false;
    std::uint64_t ticket = 0;
    Duration wait{0};
    std::optional<Id> attempt;
  };
  // Shared locks require read permission, exclusive ones write permission.
  Task<Result<LockAnswer>> lock(Caller caller, LockRequest request, Duration timeout);
  // Afterwards, the changes above fail if they belong to this attempt. `busy` if its access key has cancelled too many.
  Task<Status> cancel_attempt(Id file, Id attempt, Duration timeout, TenantTag tenant = std::nullopt);

  // For the garbage collector: releases what belongs to sessions that have ended.
  Task<Status> clean_up(SessionProperty property);

  FileService& files() { return files_; }
  SessionRegistry& registry() { return registry_; }
  LockManager& locks() { return locks_; }

 private:
  Task<Result<TenantSpace::Reservation>> reserve(TenantTag tenant, std::uint64_t bytes);

  FileService& files_;
  dht::Records& records_;
  SessionRegistry registry_;
  LockManager locks_;
  KeyLimit open_files_;
  KeyLimit cancelled_;  // by attempts in place of sessions
};

}  // namespace vnetfs::node

// Locks of files, by fcntl() and flock().
#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>

#include "node/model/protocol/session_messages.h"
#include "tools/mount/fuse_requests.h"

namespace vnetfs::mount {

namespace {

using node::AdvisoryLock;
using node::OpenFiles;
using Ticket = node::ClientSession::Ticket;

AdvisoryLock range_of(const fuse_file_info& info, const struct flock& lock) {
  AdvisoryLock range{
      .exclusive = lock.l_type == F_WRLCK, .owner = info.lock_owner, .begin = static_cast<std::uint64_t>(lock.l_start)};
  if (lock.l_len > 0) range.end = range.begin + static_cast<std::uint64_t>(lock.l_len);
  range.process = static_cast<std::uint32_t>(lock.l_pid);
  return range;
}

int code_of(net::LockOutcome outcome) {
  switch (outcome) {
    case net::LockOutcome::granted:
      return 0;
    case net::LockOutcome::blocked:
    case net::LockOutcome::undecided:
      return EAGAIN;
    case net::LockOutcome::deadlock:
      return EDEADLK;
    case net::LockOutcome::withdrawn:
      return EINTR;
  }
  return EIO;
}

Task<void> acquire(FuseServer& server, fuse_req_t request, OpenFiles::Use& use, AdvisoryLock wanted, Ticket ticket) {
  auto outcome = co_await server.open_files().locks().lock(use, wanted, ticket);
  if (outcome.is(Code::too_large)) co_return refuse(request, ENOLCK);
  if (!outcome.ok()) co_return fail(request, outcome.error());
  fuse_reply_err(request, code_of(*outcome));
}
Task<void> give_back(FuseServer& server, fuse_req_t request, OpenFiles::Use& use, AdvisoryLock range) {
  const Status unlocked = co_await server.open_files().locks().unlock(use, range);
  // It would have split a lock in two.
  if (unlocked.is(Code::too_large)) co_return refuse(request, ENOLCK);
  reply_status(request, unlocked);
}

void change_lock(fuse_req_t request, OpenFiles::Use& use, AdvisoryLock lock, bool release, bool wait) {
  FuseServer& server = server_of(request);
  if (release) return server.start(request, give_back(server, request, use, lock));
  if (!wait) return server.start(request, acquire(server, request, use, lock, 0));
  const Ticket ticket = server.open_files().session().new_ticket();
  std::function<void()> interrupt = [&server, ticket] { server.open_files().lock_leases().interrupt(ticket); };
  server.start(request, acquire(server, request, use, lock, ticket), std::move(interrupt));
}
void on_setlk(fuse_req_t request, fuse_ino_t, fuse_file_info* info, struct flock* lock, int sleep) {
  change_lock(request, use_of(request, *info), range_of(*info, *lock), lock->l_type == F_UNLCK, sleep != 0);
}
void on_flock(fuse_req_t request, fuse_ino_t, fuse_file_info* info, int operation) {
  AdvisoryLock lock{.kind = node::LockKind::whole, .exclusive = (operation & LOCK_EX) != 0};
  change_lock(request, use_of(request, *info), lock, (operation & LOCK_UN) != 0, (operation & LOCK_NB) == 0);
}

Task<void> test_lock(FuseServer& server, fuse_req_t request, node::MountedInode&, fuse_file_info info,
                     struct flock range) {
  const AdvisoryLock wanted = range_of(info, range);
  auto found = co_await server.open_files().locks().test_lock(use_of(request, info), wanted);
  if (!found.ok()) co_return fail(request, found.error());
  struct flock out{};
  out.l_type = F_UNLCK;
  if (*found) {
    const AdvisoryLock& lock = **found;
    out.l_type = lock.exclusive ? F_WRLCK : F_RDLCK;
    out.l_start = static_cast<off_t>(lock.begin);
    if (lock.end != AdvisoryLock::kEndMax) out.l_len = static_cast<off_t>(lock.end - lock.begin);
    out.l_pid = static_cast<pid_t>(lock.process);
  }
  fuse_reply_lock(request, &out);
}

}  // namespace

void add_lock_operations(fuse_lowlevel_ops& operations) {
  operations.getlk = start_task<test_lock>;
  operations.setlk = on_setlk;
  operations.flock = on_flock;
}

}  // namespace vnetfs::mount

// Locks that a mount grants by itself. In the simulator, only what needs no request takes no time.
#include "node/model/protocol/session_messages.h"
#include "tests/sim/fabric.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

using Outcome = net::LockOutcome;

AdvisoryLock byte_lock(std::uint64_t owner, std::uint64_t byte, bool exclusive = true) {
  return {.exclusive = exclusive, .owner = owner, .begin = byte, .end = byte + 1};
}

struct LockedFile {
  Task<Outcome> lock(AdvisoryLock wanted, ClientSession::Ticket ticket = 0) {
    const auto outcome = co_await kernel.mount.files().locks().lock(*file, wanted, ticket);
    EXPECT(outcome.ok());
    co_return outcome.ok() ? *outcome : Outcome::undecided;
  }
  Task<void> expect(AdvisoryLock wanted, Outcome expected, ClientSession::Ticket ticket = 0) {
    const Outcome outcome = co_await lock(wanted, ticket);
    EXPECT(outcome == expected);
  }
  Task<Status> unlock(AdvisoryLock range) { return kernel.mount.files().locks().unlock(*file, range); }
  bool is_leased() { return (*file)->lock_lease.state == LockLease::State::held; }

  FakeKernel& kernel;
  OpenFiles::Descriptor file;
};

// Owner 1 has a shared lock on byte 0 from before the lease, and an exclusive one on byte 1.
template <Task<Status> (*test)(Env&, LockedFile&, LockedFile&)>
Task<Status> with_lock_lease(Env& env, FakeKernel& one, FakeKernel& two) {
  LockedFile here{one}, there{two};
  CO_ASSIGN_OR_RETURN(here.file, co_await one.create("locked"));
  CO_ASSIGN_OR_RETURN(there.file, co_await two.open("locked"));
  co_await here.expect(byte_lock(1, 0, false), Outcome::granted);
  co_await here.expect(byte_lock(1, 1), Outcome::granted);
  EXPECT(here.is_leased());
  // The write lease shows that the file is unchanged.
  while (!one.mount.files().leases().has_lease(**here.file)) {
    CO_RETURN_IF_ERROR(co_await one.write(*here.file, 0, "text"));
    CO_RETURN_IF_ERROR(co_await one.store(*here.file));
  }
  co_return co_await test(env, here, there);
}

Task<Status> lock_without_requests(Env& env, LockedFile& here, LockedFile& there) {
  const Instant began = env.now();
  co_await here.expect(byte_lock(2, 0, false), Outcome::granted);
  co_await here.expect(byte_lock(2, 1), Outcome::blocked);
  co_await here.expect(byte_lock(2, 2), Outcome::granted);
  co_await here.expect(byte_lock(2, 3), Outcome::granted);
  CO_RETURN_IF_ERROR(co_await here.unlock(byte_lock(2, 3)));
  CO_ASSIGN_OR_RETURN(const auto found,
                      co_await here.kernel.mount.files().locks().test_lock(*here.file, byte_lock(3, 2)));
  EXPECT((found && found->begin == 2));
  EXPECT(env.now() == began);

  co_await there.expect(byte_lock(1, 3), Outcome::granted);
  EXPECT(env.now() < began + milliseconds(500));
  for (const std::uint64_t byte : {0, 1, 2}) {
    co_await there.expect(byte_lock(1, byte), Outcome::blocked);
  }
  co_await here.expect(byte_lock(2, 3), Outcome::blocked);
  // The handle of the lease is that of the locks now.
  CO_RETURN_IF_ERROR(co_await here.kernel.write(*here.file, 0, "more"));
  CO_RETURN_IF_ERROR(co_await here.kernel.store(*here.file));
  EXPECT(!(*here.file)->locked_handle().empty());
  CO_RETURN_IF_ERROR(co_await here.unlock(byte_lock(2, 2)));
  co_await there.expect(byte_lock(1, 2), Outcome::granted);
  co_return Status();
}

Task<Status> wait_without_requests(Env& env, LockedFile& here, LockedFile&) {
  ClientSession& session = here.kernel.session;
  co_await here.expect(byte_lock(2, 2), Outcome::granted);
  const ClientSession::Ticket interrupted = session.new_ticket();
  TaskGroup waiting(env.loop());
  waiting.spawn(here.expect(byte_lock(2, 1), Outcome::granted, session.new_ticket()));
  waiting.spawn(here.expect(byte_lock(3, 2), Outcome::withdrawn, interrupted));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(100)));
  EXPECT_EQ(waiting.size(), 2u);
  const Instant began = env.now();
  co_await here.expect(byte_lock(1, 2), Outcome::deadlock, session.new_ticket());
  here.kernel.mount.files().lock_leases().interrupt(interrupted);
  CO_RETURN_IF_ERROR(co_await here.unlock(byte_lock(1, 1)));
  co_await waiting.join();
  EXPECT(env.now() == began);
  co_return Status();
}

Task<Status> wait_beyond_lease(Env& env, LockedFile& here, LockedFile& there) {
  TaskGroup waiting(env.loop());
  waiting.spawn(here.expect(byte_lock(2, 1), Outcome::granted, here.kernel.session.new_ticket()));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(100)));
  co_await there.expect(byte_lock(1, 1), Outcome::blocked);
  CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(100)));
  EXPECT((!here.is_leased() && waiting.size() == 1));
  CO_RETURN_IF_ERROR(co_await here.unlock(byte_lock(1, 1)));
  co_await waiting.join();
  co_await there.expect(byte_lock(1, 1), Outcome::blocked);
  co_return Status();
}

Task<Status> lock_many(Env&, LockedFile& here, LockedFile& there) {
  constexpr std::uint64_t kEnd = 2 * net::LeaseLocksRequest::kLocksMax + 10;
  for (std::uint64_t byte = 4; byte < kEnd; byte += 2) co_await here.expect(byte_lock(2, byte), Outcome::granted);
  for (const std::uint64_t byte : {std::uint64_t(4), kEnd - 2}) {
    co_await there.expect(byte_lock(1, byte), Outcome::blocked);
  }
  co_return Status();
}

template <class Body>
void run_with_lock_leases(Body body) {
  MountRig rig;
  rig.cluster.options.files.lock_lease_after = 2;
  rig.run(body);
}

}  // namespace

TEST_CASE("locks that one mount uses need no request, and apply to another mount that asks") {
  run_with_lock_leases(with_lock_lease<lock_without_requests>);
}

TEST_CASE("under a lease, programs wait for locks, are interrupted, and are told of deadlocks") {
  run_with_lock_leases(with_lock_lease<wait_without_requests>);
}

TEST_CASE("a program goes on waiting for a lock when the lease ends") {
  run_with_lock_leases(with_lock_lease<wait_beyond_lease>);
}

TEST_CASE("a file has more locks than a lease can return") { run_with_lock_leases(with_lock_lease<lock_many>); }

}  // namespace vnetfs::node

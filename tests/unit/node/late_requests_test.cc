// Requests that reach a member after their client has stopped waiting for them, and has sent others.
#include "node/model/protocol/lookup_messages.h"
#include "node/model/protocol/session_messages.h"
#include "node/model/schema/attempt.h"
#include "tests/scenarios/silent_client.h"
#include "tests/unit/node/mount_rig.h"
#include "tests/unit/node/session_rig.h"

namespace vnetfs::node {

namespace {

constexpr Duration kLateTimeout = seconds(30);

// A client session and its file. Attempts are numbered from 1, so that a test can deliver a lost one by sending it
// again.
struct LateClient {
  LateClient(Env& environment, const MountedCluster& cluster)
      : world(*cluster.world),
        client(environment, cluster.plan, cluster.key),
        session(environment, client.session, client.files, ClientDescription()) {
    lock.exclusive = true;
  }

  Task<Status> start() {
    CO_RETURN_IF_ERROR(co_await client.session.connect(kLateTimeout));
    const Change change = client.names.change(kLateTimeout);
    const Attributes attributes;
    CO_ASSIGN_OR_RETURN(const Inode inode, co_await client.files.store_small("/f", ByteVector(), attributes, change));
    file = inode.id;
    net::LookUpFileRequest request;
    request.path = "/f";
    CO_ASSIGN_OR_RETURN(net::LookUpFileResponse found, co_await client.files.look_up(std::move(request), kLateTimeout));
    handle = std::move(found.handle);
    CO_ASSIGN_OR_RETURN(secret, co_await session.session(kLateTimeout));
    co_return Status();
  }
  Task<void> stop() {
    co_await session.stop();
    co_await client.session.stop();
  }
  // For longer than an attempt to lock may take, but the session continues.
  void lose_next_attempt() { sim::cut_off(world, world.machine(world.machines()), seconds(9)); }

  template <class Method>
  Task<Status> deliver(typename Method::Request request, std::uint64_t attempt) {
    request.session = secret;
    request.attempt = attempt;
    auto answer = co_await client.files.call<Method>(std::move(request), false, kLateTimeout);
    EXPECT(answer.is(Code::precondition_failed));
    co_return Status();
  }
  Task<Result<bool>> is_locked() {
    AdvisoryLock other = lock;
    ++other.owner;
    CO_ASSIGN_OR_RETURN(auto blocker, co_await session.test_lock(file, handle, other, kLateTimeout));
    co_return blocker.has_value();
  }
  // Whether the file outlasts its name.
  Task<Result<bool>> is_kept() {
    CO_RETURN_IF_ERROR(co_await client.names.remove("/f", RemoveWhat::file, kLateTimeout));
    auto found = co_await client.names.stat(handle, false, kLateTimeout);
    if (!found.ok() && !found.is(Code::not_found)) co_return found.error();
    co_return found.ok();
  }

  sim::World& world;
  sim::FullClient client;
  ClientSession session;
  Id secret, file;
  std::string handle;
  AdvisoryLock lock;
};

template <Task<Status> (*Body)(LateClient&)>
Task<Status> with_late_client(Env& env, MountedCluster cluster) {
  LateClient late(env, cluster);
  Status done = co_await late.start();
  if (done.ok()) done = co_await Body(late);
  co_await late.stop();
  co_return done;
}

Task<Status> lock_late(LateClient& late) {
  late.lose_next_attempt();
  CO_ASSIGN_OR_RETURN(const LockAnswer answer, co_await late.session.lock(late.file, late.handle, late.lock));
  EXPECT(answer.granted());
  CO_RETURN_IF_ERROR(co_await late.session.unlock(late.file, late.lock));
  net::LockFileRequest request;
  request.handle = late.handle;
  request.lock = late.lock;
  CO_RETURN_IF_ERROR(co_await late.deliver<net::LockFile>(std::move(request), 1));
  CO_ASSIGN_OR_RETURN(const bool locked, co_await late.is_locked());
  EXPECT(!locked);
  co_return Status();
}

Task<Status> unlock_late(LateClient& late) {
  CO_RETURN_IF_ERROR(co_await late.session.lock(late.file, late.handle, late.lock));
  late.lose_next_attempt();
  CO_RETURN_IF_ERROR(co_await late.session.unlock(late.file, late.lock));
  CO_RETURN_IF_ERROR(co_await late.session.lock(late.file, late.handle, late.lock));
  net::UnlockFileRequest request;
  request.file = late.file;
  request.lock = late.lock;
  CO_RETURN_IF_ERROR(co_await late.deliver<net::UnlockFile>(std::move(request), 2));
  CO_ASSIGN_OR_RETURN(const bool locked, co_await late.is_locked());
  EXPECT(locked);
  co_return Status();
}

// The caller gives up, so that the next call has to cancel the attempt.
Task<Status> keep_late(LateClient& late) {
  late.lose_next_attempt();
  const auto lost = co_await late.session.pin_open(late.file, late.handle, seconds(1));
  EXPECT(lost.is(Code::outcome_unknown));
  CO_RETURN_IF_ERROR(co_await late.session.release_open(late.file, kLateTimeout));
  net::PinOpenFileRequest request;
  request.path = late.handle;
  request.file = late.file;
  CO_RETURN_IF_ERROR(co_await late.deliver<net::PinOpenFile>(std::move(request), 1));
  CO_ASSIGN_OR_RETURN(const bool kept, co_await late.is_kept());
  EXPECT(!kept);
  co_return Status();
}

Task<Status> release_late(LateClient& late) {
  CO_RETURN_IF_ERROR(co_await late.session.pin_open(late.file, late.handle, kLateTimeout));
  late.lose_next_attempt();
  CO_RETURN_IF_ERROR(co_await late.session.release_open(late.file, kLateTimeout));
  CO_RETURN_IF_ERROR(co_await late.session.pin_open(late.file, late.handle, kLateTimeout));
  net::PinOpenFileRequest request;
  request.file = late.file;
  CO_RETURN_IF_ERROR(co_await late.deliver<net::PinOpenFile>(std::move(request), 2));
  CO_ASSIGN_OR_RETURN(const bool kept, co_await late.is_kept());
  EXPECT(kept);
  co_return Status();
}

// Asks the first node first.
Task<Result<ChangeResult>> make_through_first(sim::FullClient& client, Address first, std::string path) {
  FileChange change(std::move(path), op::MakeDirectory(), client.names.change(kLateTimeout));
  std::optional<net::Target> member(first);
  co_return co_await client.files.apply(std::move(change), &member);
}

template <Code kRefusal>
Task<Status> refuse_after_lost_attempt(Env& env, MountedCluster cluster) {
  sim::World& world = *cluster.world;
  sim::FullClient client(env, cluster.plan, cluster.key);
  const Address first = sim::session_options(cluster.plan, cluster.key).addresses.front();
  CO_RETURN_IF_ERROR(co_await client.session.connect(kLateTimeout));
  const Attributes attributes;
  CO_RETURN_IF_ERROR(co_await client.names.make_symlink("loop", "/loop", attributes, kLateTimeout));
  const std::string path = kRefusal == Code::exists ? "/loop" : "/loop/d";
  auto refused = co_await make_through_first(client, first, path);
  EXPECT(refused.is(kRefusal));
  world.network().partition({&world.machine(world.machines())}, {&world.machine(1)});
  const Instant deadline = env.now() + kLateTimeout;
  refused = co_await make_through_first(client, first, path);
  EXPECT(refused.is(Code::outcome_unknown));
  EXPECT(env.now() < deadline);  // so another node has answered
  co_await client.session.stop();
  co_return Status();
}

}  // namespace

TEST_CASE("a late request does not acquire a lock that was released") { MountRig().run(with_late_client<lock_late>); }

TEST_CASE("a late request does not release a lock that was acquired again") {
  MountRig().run(with_late_client<unlock_late>);
}

TEST_CASE("a late request does not keep a file that was released") { MountRig().run(with_late_client<keep_late>); }

TEST_CASE("a late request does not release a file that is kept again") {
  MountRig().run(with_late_client<release_late>);
}

TEST_CASE("a refusal has an unknown outcome if a late request could still succeed") {
  MountRig().run(refuse_after_lost_attempt<Code::exists>);
  MountRig().run(refuse_after_lost_attempt<Code::invalid_path>);
}

TEST_CASE("an access key can cancel a limited number of late requests, until their records are removed") {
  SessionRig rig;
  constexpr std::size_t kMax = 3;
  SessionService limited(rig.service, rig.records, kMax);
  auto cancel = [&](const char* key, std::uint64_t number) {
    const Id attempt = attempt_id(session_id(key, Id()), number);
    return rig.run([&](Env&) { return limited.cancel_attempt(SessionRig::id_of(9), attempt, seconds(1)); });
  };
  for (std::uint64_t number = 1; number <= kMax; ++number) REQUIRE(cancel("greedy", number).ok());
  EXPECT(cancel("greedy", kMax).ok());
  EXPECT(cancel("greedy", kMax + 1).is(Code::busy));
  EXPECT(cancel("other", 1).ok());
  rig.look(kOperationsKept + seconds(1), true);
  EXPECT(cancel("greedy", kMax + 1).ok());
}

}  // namespace vnetfs::node

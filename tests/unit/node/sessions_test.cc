// Client sessions and the locks that belong to them.
#include "base/join_or_cancel.h"
#include "node/model/protocol/session_messages.h"
#include "node/model/schema/attempt.h"
#include "node/model/schema/batch_plan.h"
#include "node/model/schema/summary.h"
#include "node/server/sessions/session_watch.h"
#include "tests/unit/node/session_rig.h"

namespace vnetfs::node {

namespace {

// Renews the session for some time.
Task<Status> renew_for(Env& env, SessionRegistry* sessions, Id session, Duration duration) {
  const Instant until = env.now() + duration;
  SessionRecord record;
  while (env.now() < until) {
    ++record.renewals;
    CO_RETURN_IF_ERROR(co_await sessions->renew(session, record, seconds(1)));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, kSessionRenewed));
  }
  co_return Status();
}

struct Waited {
  std::optional<Result<LockAnswer>> answer;
  Instant at{};
};
Task<void> wait_for_lock(Env& env, LockManager& locks, Id file, AdvisoryLock wanted, std::uint64_t ticket,
                         Waited& out) {
  auto answer = co_await locks.lock(file, wanted, ticket, seconds(20), seconds(30));
  out.at = env.now();
  out.answer.emplace(std::move(answer));
}

AdvisoryLock exclusive_lock(std::uint8_t session, std::uint64_t begin = 0, std::uint64_t end = AdvisoryLock::kEndMax) {
  AdvisoryLock lock;
  lock.session = SessionRig::id_of(session);
  lock.exclusive = true;
  lock.begin = begin;
  lock.end = end;
  return lock;
}

std::shared_ptr<const Rights> rights_of(const std::string& rule) {
  std::vector<AccessRule> rules(1, *parse_access_rule(rule));
  return std::make_shared<const Rights>(std::move(rules));
}

template <class Record>
void plant_record(SessionRig& rig, const dht::Key& key, const Record& record) {
  BatchPlan plan;
  plan.write(key, encode_record(record));
  const dht::Batch batch = plan.take();
  REQUIRE(rig.run([&](Env&) { return rig.tree.records().commit(batch, seconds(1)); }).ok());
}

// Opens a session of the first group, and counts it if that succeeds.
Task<void> open_counted(Env& env, SessionRegistry& sessions, std::string access_key, std::size_t& opened) {
  Id id = env.random().id();
  id.bytes[0] = 0;
  SessionRecord record;
  record.access_key = std::move(access_key);
  Status status = co_await sessions.renew(id, std::move(record), seconds(10));
  EXPECT((status.ok() || status.is(Code::busy)));
  opened += status.ok();
}

Task<Result<std::size_t>> open_at_once(Env& env, SessionRegistry& sessions, std::string access_key, std::size_t count) {
  std::size_t opened = 0;
  TaskGroup group(env.loop());
  for (std::size_t i = 0; i < count; ++i) group.spawn(open_counted(env, sessions, access_key, opened));
  co_await join_or_cancel(group);
  co_return opened;
}

// The replicas of a node whose role the test chooses.
struct ChangingRole final : LedRecords {
  explicit ChangingRole(const LedRecords& of) : all(of) {}
  std::vector<dht::PartitionNumber> led() const override { return {}; }
  const dht::Partition* state(dht::PartitionNumber partition) const override {
    return role == dht::raft::Role::leader ? all.state(partition) : nullptr;
  }
  const dht::Partition* followed(dht::PartitionNumber partition) const override {
    return role == dht::raft::Role::follower ? all.state(partition) : nullptr;
  }
  std::vector<Newest> held() const override { return {}; }

  const LedRecords& all;
  dht::raft::Role role = dht::raft::Role::follower;
};

Task<Status> start_watch(Env&, SessionWatch* watch) {
  watch->start();
  co_return Status();
}

Task<Status> stop_watch(Env&, SessionWatch* watch) {
  co_await watch->stop();
  co_return Status();
}

// The holder renews its session meanwhile.
Task<Result<LockAnswer>> test_beside_renewals(Env& env, SessionService* sessions, Id file, Id holder) {
  auto renew = [](Env& on, SessionRegistry* registry, Id session) -> Task<void> {
    (void)(co_await sleep_for(on, seconds(2))).ok();
    (void)(co_await renew_for(on, registry, session, seconds(1))).ok();
  };
  TaskGroup group(env.loop());
  group.spawn(renew(env, &sessions->registry(), holder));
  auto answer = co_await sessions->locks().try_lock(file, exclusive_lock(2), true, seconds(5), seconds(8));
  co_await group.stop();
  co_return answer;
}

}  // namespace

TEST_CASE("an access key cannot exceed its number of sessions by opening them at the same time") {
  SessionRig rig;
  auto open = [&](const char* access_key, std::size_t count) {
    return *rig.run([&](Env& env) { return open_at_once(env, rig.sessions.registry(), access_key, count); });
  };
  const std::size_t opened = open("greedy", 4096);
  EXPECT(opened > 0);
  EXPECT(opened <= 1024);
  EXPECT_EQ(open("other", 1), 1);
  EXPECT_EQ(open("greedy", 1), 1);
}

TEST_CASE("a file does not get more than the maximum of locks by releasing parts of them") {
  SessionRig rig;
  const Id file = SessionRig::id_of(9);
  FileLocks locks;
  for (std::uint64_t i = 0; i < FileLocks::kLocksMax; ++i) locks.held.push_back(exclusive_lock(1, 10 * i, 10 * i + 5));
  plant_record(rig, key_of(file, RecordKind::locks), locks);
  auto unlock = [&](std::uint64_t begin, std::uint64_t end) {
    return rig.run([&](Env&) { return rig.sessions.locks().unlock(file, exclusive_lock(1, begin, end), seconds(1)); });
  };
  EXPECT(unlock(2, 3).is(Code::too_large));
  EXPECT(unlock(0, 1).ok());
  EXPECT(unlock(10, 15).ok());
  EXPECT(unlock(2, 3).ok());
}

TEST_CASE("clients that may only read a file cannot keep others from opening and removing it") {
  SessionRig rig;
  REQUIRE(rig.put("/f", "text").ok());
  const std::string handle = rig.look_up("/f");
  auto keep = [&](const Caller& caller, std::uint8_t session, const char* key) {
    const Id id = session_id(key, SessionRig::id_of(session));
    return rig.run([&](Env&) { return rig.names.pin_open(caller, handle, id, seconds(1)); });
  };
  Caller reader;
  reader.rights = rights_of("r:/");
  REQUIRE(keep(reader, 1, "greedy").ok());
  auto plant = [&](std::size_t sessions) {
    OpenFileRecord open;
    open.sessions.assign(sessions, session_id("greedy", Id()));
    plant_record(rig, key_of(rig.stat(handle)->id, RecordKind::open_file), open);
  };
  plant(OpenFileRecord::kSessionsMax / 4);
  EXPECT(keep(reader, 2, "greedy").is(Code::busy));
  plant(OpenFileRecord::kSessionsMax / 2 - 1);
  EXPECT(keep(reader, 2, "other").ok());
  EXPECT(keep(reader, 3, "third").is(Code::busy));
  EXPECT(keep(rig.root, 4, "greedy").ok());
  EXPECT(rig.unlink_open("/f", SessionRig::id_of(5)).ok());
}

TEST_CASE("one access key cannot take all shared locks of a file") {
  SessionRig rig;
  const Id file = SessionRig::id_of(9);
  auto shared = [](const char* key, std::uint64_t owner) {
    AdvisoryLock lock;
    lock.session = session_id(key, Id());
    lock.owner = owner;
    return lock;
  };
  FileLocks locks;
  for (std::uint64_t i = 0; i < FileLocks::kLocksMax / 2; ++i) locks.held.push_back(shared("greedy", i + 1));
  plant_record(rig, key_of(file, RecordKind::locks), locks);
  auto lock = [&](const char* key) {
    return rig.run([&](Env&) { return rig.sessions.locks().lock(file, shared(key, 0), 0, Duration(0), seconds(1)); });
  };
  EXPECT(lock("greedy").is(Code::too_large));
  EXPECT(lock("other").ok());
}

TEST_CASE("an access key has a limited number of locks and open files, and gets back those released elsewhere") {
  SessionRig rig;
  constexpr std::size_t kMax = 3;
  SessionService limited(rig.service, rig.records, kMax);
  std::vector<std::string> handles;
  for (std::size_t i = 0; i <= kMax; ++i) {
    REQUIRE(rig.put("/" + std::to_string(i), "text").ok());
    handles.push_back(rig.look_up("/" + std::to_string(i)));
  }
  auto acquire = [&](const char* key, std::size_t file) {
    SessionService::LockRequest order;
    order.session = session_id(key, SessionRig::id_of(static_cast<std::uint8_t>(file)));
    order.handle = handles[file];
    auto locked = rig.run([&](Env&) { return limited.lock(rig.root, order, seconds(1)); });
    const Id id = rig.stat(order.handle)->id;
    auto kept = rig.run([&](Env&) { return limited.pin_open(rig.root, order.session, order.handle, id, seconds(1)); });
    EXPECT_EQ(locked.ok(), kept.ok());
    EXPECT_EQ(locked.is(Code::too_large), kept.is(Code::too_large));
    return kept;
  };
  for (std::size_t i = 0; i < kMax; ++i) REQUIRE(acquire("greedy", i).ok());
  EXPECT(acquire("greedy", kMax).is(Code::too_large));
  EXPECT(acquire("greedy", 0).ok());  // it has these already
  EXPECT(acquire("other", kMax).ok());
  // Through another member.
  const Id file = rig.stat(handles[1])->id;
  const std::vector<Id> session(1, session_id("greedy", SessionRig::id_of(1)));
  REQUIRE(rig.release(file, session.front()).ok());
  REQUIRE(rig.run([&](Env&) { return rig.sessions.locks().release_sessions(file, session, seconds(1)); }).ok());
  EXPECT(acquire("greedy", kMax).ok());
  EXPECT(acquire("greedy", 1).is(Code::too_large));
}

TEST_CASE("a file that was moved out of reach is accessible only while a session of the key has it open") {
  SessionRig rig;
  REQUIRE(rig.put("/pub", "text").ok());
  Caller reader;
  reader.key = "reader";
  reader.rights = rights_of("r:/pub");
  const std::string handle =
      rig.run([&](Env&) { return rig.names.look_up(reader, "/pub", FollowSymlinks::no, seconds(1)); })->handle;
  const Id session = session_id(reader.key, Id()), of_other = session_id("other", Id());
  const Id later = session_id(reader.key, SessionRig::id_of(1));
  for (const Id& id : {session, of_other, later})
    REQUIRE(rig.run([&](Env&) { return rig.sessions.registry().renew(id, SessionRecord(), seconds(1)); }).ok());
  const Id file = rig.stat("/pub")->id;
  auto keep = [&](const Id& id) {
    return rig.run([&](Env&) { return rig.sessions.pin_open(reader, id, handle, file, seconds(1)); });
  };
  auto read = [&] { return rig.run([&](Env&) { return rig.names.read_small(reader, handle, seconds(1)); }); };
  REQUIRE(keep(session).ok());
  REQUIRE(keep(of_other).ok());
  REQUIRE(rig.rename("/pub", "/secret").ok());
  EXPECT(read().ok());
  SUBCASE("until it releases the file") { REQUIRE(rig.release(rig.stat("/secret")->id, session).ok()); }
  SUBCASE("until it ends") { rig.end_session(session); }
  EXPECT(read().is(Code::not_found));
  EXPECT(keep(later).is(Code::not_found));
  EXPECT(rig.lock(handle, later, false, reader).is(Code::not_found));
}

TEST_CASE("a session lasts as long as its client renews it, and ends soon afterwards") {
  SessionRig rig;
  const Id busy = rig.open_session(1), silent = rig.open_session(2);
  SessionWatch watch(rig.machine.env(), rig.led, [&rig] { return rig.partitions.count(); }, rig.sessions.registry());
  auto exists = [&](const Id& id) {
    return *rig.run([&](Env&) { return rig.sessions.registry().exists(id, seconds(1)); });
  };
  REQUIRE(rig.world.run(rig.machine, start_watch, &watch).ok());
  REQUIRE(rig.world.run(rig.machine, renew_for, &rig.sessions.registry(), busy, seconds(12)).ok());
  EXPECT(exists(silent));
  REQUIRE(rig.world.run(rig.machine, renew_for, &rig.sessions.registry(), busy, seconds(6)).ok());
  EXPECT(!exists(silent));
  EXPECT(exists(busy));
  // A suspended member does not count the time in which the client could not reach it.
  rig.machine.pause();
  rig.world.run_for(seconds(60));
  rig.machine.resume();
  rig.world.run_for(seconds(5));
  EXPECT(exists(busy));
  rig.world.run_for(seconds(16));
  EXPECT(!exists(busy));
  SessionRecord late;
  late.renewals = 5;
  EXPECT(rig.run([&](Env&) { return rig.sessions.registry().renew(busy, late, seconds(1)); }).is(Code::expired));
  REQUIRE(rig.world.run(rig.machine, stop_watch, &watch).ok());
}

TEST_CASE("a new leader continues to count how long a session has been silent, except for the time without a leader") {
  SessionRig rig;
  const Id silent = rig.open_session(1);
  ChangingRole replicas(rig.led);
  SessionWatch watch(rig.machine.env(), replicas, [&rig] { return rig.partitions.count(); }, rig.sessions.registry());
  auto exists_after = [&](dht::raft::Role role, Duration time) {
    replicas.role = role;
    rig.world.run_for(time);
    return *rig.run([&](Env&) { return rig.sessions.registry().exists(silent, seconds(1)); });
  };
  REQUIRE(rig.world.run(rig.machine, start_watch, &watch).ok());
  SUBCASE("after an election") {
    EXPECT(exists_after(dht::raft::Role::follower, seconds(8)));
    EXPECT(exists_after(dht::raft::Role::candidate, seconds(60)));
    EXPECT(exists_after(dht::raft::Role::leader, seconds(6)));
  }
  SUBCASE("the client gets time to reach it") {
    EXPECT(exists_after(dht::raft::Role::follower, seconds(60)));
    EXPECT(exists_after(dht::raft::Role::leader, seconds(2)));
  }
  EXPECT(!exists_after(dht::raft::Role::leader, seconds(3)));
  REQUIRE(rig.world.run(rig.machine, stop_watch, &watch).ok());
}

TEST_CASE("a request that does not wait is refused for a shared lock only when its client is known to be alive") {
  SessionRig rig;
  const Id holder = rig.open_session(1), file = SessionRig::id_of(9);
  auto try_lock = [&](const AdvisoryLock& wanted) {
    auto answer =
        rig.run([&](Env&) { return rig.sessions.locks().try_lock(file, wanted, false, seconds(5), seconds(8)); });
    REQUIRE(answer.ok());
    return answer->outcome;
  };
  AdvisoryLock shared = exclusive_lock(1, 0, 10), of_holder = exclusive_lock(1);
  shared.exclusive = false;
  of_holder.owner = 7;
  REQUIRE(try_lock(shared) == net::LockOutcome::granted);
  REQUIRE(try_lock(exclusive_lock(1, 10, 20)) == net::LockOutcome::granted);
  EXPECT(try_lock(of_holder) == net::LockOutcome::blocked);
  EXPECT(try_lock(exclusive_lock(2, 10, 20)) == net::LockOutcome::blocked);
  EXPECT(try_lock(exclusive_lock(2)) == net::LockOutcome::undecided);
  auto tested = rig.world.run(rig.machine, test_beside_renewals, &rig.sessions, file, holder);
  REQUIRE(tested.ok());
  EXPECT(tested->outcome == net::LockOutcome::blocked);
  // That is known for some time.
  EXPECT(try_lock(exclusive_lock(2)) == net::LockOutcome::blocked);
  rig.world.run_for(seconds(10));
  EXPECT(try_lock(exclusive_lock(2)) == net::LockOutcome::undecided);
  rig.end_session(holder);
  EXPECT(try_lock(exclusive_lock(2)) == net::LockOutcome::granted);
}

TEST_CASE("all sessions can be listed in pages") {
  SessionRig rig;
  for (std::uint8_t number = 1; number <= 60; ++number) (void)rig.open_session(number);
  std::set<Id> seen;
  std::optional<Id> after;
  std::size_t pages = 0;
  do {
    auto page = rig.run([&](Env&) { return rig.sessions.registry().list(after, 7, seconds(1)); });
    REQUIRE(page.ok());
    for (const auto& listed : *page) EXPECT(seen.insert(listed.id).second);
    after.reset();
    if (page->size() == 7) after = page->back().id;
    ++pages;
  } while (after);
  EXPECT_EQ(seen.size(), 60);
  EXPECT_EQ(pages, 9);
}

TEST_CASE("a session belongs to the access key that opened it") {
  Id secret;
  secret.bytes[0] = 1;
  EXPECT_NE(session_id("one", secret).hex(), session_id("other", secret).hex());
  EXPECT_NE(session_id("one", secret).hex(), session_id("one", Id()).hex());
}

TEST_CASE("a lock waits until the other one is released, and a waiting request can be withdrawn") {
  SessionRig rig;
  for (std::uint8_t number = 1; number <= 3; ++number) (void)rig.open_session(number);
  const Id file = SessionRig::id_of(99);
  LockManager& locks = rig.sessions.locks();
  auto first = rig.run([&](Env&) { return locks.lock(file, exclusive_lock(1), 0, Duration(0), seconds(1)); });
  REQUIRE(first.ok());
  REQUIRE(first->granted());
  auto tried = rig.run([&](Env&) { return locks.lock(file, exclusive_lock(2), 0, Duration(0), seconds(1)); });
  REQUIRE(tried.ok());
  EXPECT(tried->outcome == net::LockOutcome::blocked);
  EXPECT(tried->blocked_by->session == SessionRig::id_of(1));
  EXPECT(rig.run([&](Env&) { return locks.test(file, exclusive_lock(2), seconds(1)); })->blocked_by->session ==
         SessionRig::id_of(1));
  Waited second, third;
  rig.machine.spawn(wait_for_lock(rig.machine.env(), locks, file, exclusive_lock(2), 7, second));
  rig.world.run_for(seconds(1));
  rig.machine.spawn(wait_for_lock(rig.machine.env(), locks, file, exclusive_lock(3), 7, third));
  rig.world.run_for(seconds(1));
  EXPECT(!second.answer.has_value());
  REQUIRE(rig.run([&](Env&) { return locks.withdraw(file, SessionRig::id_of(3), 7, seconds(1)); }).ok());
  rig.world.run_for(seconds(1));
  REQUIRE(third.answer.has_value());
  EXPECT((*third.answer)->outcome == net::LockOutcome::withdrawn);
  const Instant released = rig.machine.env().now();
  REQUIRE(rig.run([&](Env&) { return locks.unlock(file, exclusive_lock(1), seconds(1)); }).ok());
  rig.world.run_for(seconds(1));
  REQUIRE(second.answer.has_value());
  EXPECT((*second.answer)->granted());
  EXPECT_LT(to_ms(second.at - released), 5);
  REQUIRE(rig.run([&](Env&) { return locks.unlock(file, exclusive_lock(2), seconds(1)); }).ok());
  for (std::uint8_t number = 1; number <= 3; ++number) rig.end_session(SessionRig::id_of(number));
  rig.expect_empty();
}

TEST_CASE("of two clients that wait for each other, the second one is told") {
  SessionRig rig;
  for (std::uint8_t number = 1; number <= 2; ++number) (void)rig.open_session(number);
  const Id file = SessionRig::id_of(99);
  LockManager& locks = rig.sessions.locks();
  for (std::uint8_t number = 1; number <= 2; ++number) {
    const AdvisoryLock own = exclusive_lock(number, number, number + 1u);
    REQUIRE(rig.run([&](Env&) { return locks.lock(file, own, 0, Duration(0), seconds(1)); })->granted());
  }
  Waited first, second;
  rig.machine.spawn(wait_for_lock(rig.machine.env(), locks, file, exclusive_lock(1, 2, 3), 1, first));
  rig.world.run_for(seconds(1));
  rig.machine.spawn(wait_for_lock(rig.machine.env(), locks, file, exclusive_lock(2, 1, 2), 1, second));
  rig.world.run_for(seconds(1));
  REQUIRE(second.answer.has_value());
  EXPECT((*second.answer)->outcome == net::LockOutcome::deadlock);
  EXPECT(!first.answer.has_value());
  REQUIRE(rig.run([&](Env&) { return locks.unlock(file, exclusive_lock(2), seconds(1)); }).ok());
  rig.world.run_for(seconds(1));
  REQUIRE(first.answer.has_value());
  EXPECT((*first.answer)->granted());
}

TEST_CASE("when a client has lost its lock, its late changes are refused") {
  SessionRig rig;
  const Id slow = rig.open_session(1), next = rig.open_session(2);
  for (const std::size_t size : {std::size_t(20), std::size_t(9'000)}) {
    REQUIRE(rig.store("/f", random_bytes(size, 1)).ok());
    const std::string handle = rig.look_up("/f");
    auto locked = rig.lock(handle, slow);
    REQUIRE(locked.ok());
    REQUIRE(locked->granted());
    REQUIRE(rig.store(locked->handle, random_bytes(size, 2)).ok());
    EXPECT(rig.lock(handle, next)->outcome == net::LockOutcome::blocked);
    rig.end_session(slow);
    // No other client has the lock yet, so nothing is lost.
    REQUIRE(rig.store(locked->handle, random_bytes(size, 3)).ok());
    auto taken = rig.lock(handle, next);
    REQUIRE(taken.ok());
    REQUIRE(taken->granted());
    EXPECT(rig.store(locked->handle, random_bytes(size, 4)).is(Code::expired));
    AttributeChange mode;
    mode.mode = 0600;
    auto set =
        rig.run([&](Env&) { return rig.names.set(rig.root, locked->handle, FollowSymlinks::no, mode, Change()); });
    EXPECT(set.is(Code::expired));
    EXPECT(*rig.fetch("/f") == random_bytes(size, 3));
    REQUIRE(rig.store(taken->handle, random_bytes(size, 5)).ok());
    AdvisoryLock all = exclusive_lock(2);
    REQUIRE(rig.run([&](Env&) { return rig.sessions.locks().unlock(rig.stat("/f")->id, all, seconds(1)); }).ok());
    (void)rig.open_session(1);
  }
}

TEST_CASE("locks require the permission to read or to write the file") {
  SessionRig rig;
  const Id session = rig.open_session(1);
  REQUIRE(rig.put("/f", "text").ok());
  Caller reader, stranger;
  reader.name = stranger.name = "a client";
  reader.rights = rights_of("r:/");
  stranger.rights = rights_of("rw:/elsewhere");
  const std::string handle = rig.look_up("/f");
  EXPECT(rig.lock(handle, session, true, reader).is(Code::permission_denied));
  EXPECT(rig.lock(handle, session, false, reader)->granted());
  EXPECT(rig.lock(handle, session, false, stranger).is(Code::permission_denied));
}

TEST_CASE("the garbage collector releases the locks of clients that are gone") {
  SessionRig rig;
  const Id gone = rig.open_session(1), stays = rig.open_session(2);
  REQUIRE(rig.put("/f", "text").ok());
  const std::string handle = rig.look_up("/f");
  REQUIRE(rig.lock(handle, gone, false)->granted());
  REQUIRE(rig.lock(handle, stays, false)->granted());
  rig.end_session(gone);
  EXPECT_EQ(rig.deep_check().pending_cleanups, 1);
  rig.look(Duration(0), true);
  EXPECT_EQ(rig.deep_check().pending_cleanups, 0);
  EXPECT(rig.lock(handle, SessionRig::id_of(3))->blocked_by->session == stays);
  rig.end_session(stays);
  REQUIRE(rig.unlink("/f").ok());
  rig.look(Duration(0), true);
  rig.expect_empty();
}

namespace {
struct RefusingSpace : TenantSpace {
  Task<Result<Reservation>> reserve(TenantTag tenant, std::uint64_t bytes, SpaceUse use) override {
    if (full && use <= refused && tenant && bytes > 0) co_return Code::no_space;
    co_return Reservation();
  }
  bool full = true;
  SpaceUse refused = SpaceUse::history;
};
}  // namespace

TEST_CASE("locks, open files and the records of requests take the space of a tenant") {
  RefusingSpace space;
  SessionRig rig;
  rig.tree.tenant_space = &space;
  KeyIdentity identity;
  identity.tenant = "acme";
  Caller client;
  client.rights = std::make_shared<Rights>(rights_of("rw:/")->rules(), "", Id(), identity);
  const Id file = rig.put("/f", "text")->id, session = rig.open_session(1), attempt = attempt_id(session, 2);
  const std::string handle = rig.look_up("/f");
  auto expect_charged = [&](const dht::Key& key, auto succeeds) {
    space.full = true;
    space.refused = SpaceUse::session;
    EXPECT(!succeeds());
    space.refused = SpaceUse::history;
    // Without these, a client would lose an open file, or could not release its locks.
    if (key.name != key_of(file, RecordKind::open_file).name && key.name != cancelled_attempt_key(file, attempt).name &&
        !name_in(key, RecordKind::session)) {
      EXPECT(!succeeds());
      space.full = false;
    }
    REQUIRE(succeeds());
    const auto record = rig.run([&](Env&) { return rig.records.get(key, seconds(1)); });
    REQUIRE(record->has_value());
    EXPECT(kSummarizer.covers(key.name));
    const Footprint charged = footprint_of(key.name, (*record)->value);
    EXPECT(charged.tenant == client.tenant());
    EXPECT_GE(charged.bytes, (*record)->value.size());
  };
  auto of_task = [&rig](auto make) { return [&rig, make] { return rig.run(make).ok(); }; };
  expect_charged(key_of(file, RecordKind::locks), [&] { return rig.lock(handle, session, true, client).ok(); });
  expect_charged(key_of(file, RecordKind::open_file),
                 of_task([&](Env&) { return rig.sessions.pin_open(client, session, handle, file, seconds(1)); }));
  expect_charged(cancelled_attempt_key(file, attempt), of_task([&](Env&) {
                   return rig.sessions.cancel_attempt(file, attempt, seconds(1), client.tenant());
                 }));
  const Id further = session_id("further", Id());
  const SessionRecord opened{.tenant = client.tenant()};
  expect_charged(session_key(further), of_task([&](Env&) { return rig.sessions.renew(further, opened, seconds(1)); }));
  Change change;
  change.operation = OperationId{7};
  expect_charged(key_of(kRootDirectory, RecordKind::operation, *change.operation),
                 of_task([&](Env&) { return rig.names.rename(client, "/f", "/g", RenameOptions(), change); }));

  LockManager& locks = rig.sessions.locks();
  const Id leased = rig.put("/leased", "text")->id;
  const WriteLease lease{.session = session};
  REQUIRE(rig.run([&](Env&) { return locks.grant_lease(leased, lease, seconds(1), std::nullopt, client.tenant()); })
              ->granted());
  space.full = true;
  const std::vector<AdvisoryLock> granted = {{.owner = 1}, {.owner = 2}};
  EXPECT(rig.run([&](Env&) { return locks.return_lease(leased, lease, granted, seconds(1), std::nullopt); }).ok());
  const AdvisoryLock middle{.session = session, .owner = 1, .begin = 1, .end = 2};
  EXPECT(rig.run([&](Env&) { return locks.unlock(leased, middle, seconds(1), std::nullopt); }).ok());

  space.refused = SpaceUse::session;
  const AdvisoryLock next{.session = session, .owner = 1, .begin = 3, .end = 4}, all{.session = session, .owner = 1};
  EXPECT(!rig.run([&](Env&) { return locks.unlock(leased, next, seconds(1), std::nullopt); }).ok());
  EXPECT(rig.run([&](Env&) { return locks.unlock(leased, all, seconds(1), std::nullopt); }).ok());
  REQUIRE(rig.store("/large", ByteVector(128 * kKiB, 1)).ok());
  change.operation = OperationId{8};
  EXPECT(rig.run([&](Env&) { return rig.names.unlink(client, "/leased", change); }).is(Code::no_space));
  EXPECT(rig.run([&](Env&) { return rig.names.unlink(client, "/large", change); }).ok());
}

}  // namespace vnetfs::node

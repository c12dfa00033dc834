// Clients lock files of a cluster of complete nodes, change them under the lock, and use files that they have removed,
// while nodes and clients are killed, paused and disconnected. No two clients may succeed in the same change; the locks
// of a client that is gone are released in time, its shared ones are never reported; and nothing is left of it.
#include <charconv>
#include <map>
#include <set>

#include "node/client/remote/client_session.h"
#include "node/model/protocol/lookup_messages.h"
#include "node/model/protocol/session_messages.h"
#include "tests/scenarios/deep_check.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kLockers = 4, kCounters = 3, kMembers = 3;
constexpr Duration kLockTimeout = seconds(10);
// A silent session ends after 15 s; the rest is for noticing it and for a slow clock.
constexpr Duration kReleasedWithin = seconds(20);

std::string path_of(std::size_t file) { return "/counter-" + std::to_string(file); }

// Lives outside the world.
struct LockResults {
  std::map<std::size_t, std::set<std::uint64_t>> written;  // acknowledged values by file
  std::uint64_t locked = 0, refused = 0, lost = 0, removed = 0, interrupted = 0, others_found = 0;
  std::string first_error;
  bool ready = false, over = false;
};

struct Client {
  Client(Env& env, const ClusterPlan& plan, const node::AccessKeyText& key)
      : base(env, plan, key), session(env, base.session, base.files, describe()) {}
  static node::ClientDescription describe() {
    node::ClientDescription client;
    client.program = "client-locks";
    return client;
  }
  Task<void> stop() {
    co_await session.stop();
    co_await base.session.stop();
  }
  struct Opened {
    Id id;
    std::string handle;
    ByteVector content;
  };
  Task<Result<Opened>> open(std::string path) {
    net::LookUpFileRequest request;
    request.path = std::move(path);
    request.content = true;
    CO_ASSIGN_OR_RETURN(net::LookUpFileResponse response,
                        co_await base.files.call<net::LookUpFile>(std::move(request), true, kLockTimeout));
    Opened opened;
    opened.id = response.inode.id;
    opened.handle = std::move(response.handle);
    opened.content = response.content.value_or(ByteVector());
    co_return opened;
  }
  Task<Status> write(std::string path, std::uint64_t number) {
    ByteVector text = to_vector(as_bytes(std::to_string(number)));
    node::Change change = base.names.change(kLockTimeout);
    const node::Attributes attributes;
    auto stored = co_await base.files.store_small(std::move(path), std::move(text), attributes, std::move(change));
    if (!stored.ok()) co_return stored.error();
    co_return Status();
  }

  FullClient base;
  node::ClientSession session;
};

std::uint64_t number_in(const ByteVector& text) {
  std::uint64_t number = 0;
  const std::string_view digits = as_text(text);
  std::from_chars(digits.data(), digits.data() + digits.size(), number);
  return number;
}

// Increments the number in a file under an exclusive lock.
Task<Status> count_up(Client& client, Dice& dice, LockResults& results, std::size_t file, std::uint64_t owner) {
  CO_ASSIGN_OR_RETURN(Client::Opened opened, co_await client.open(path_of(file)));
  node::AdvisoryLock lock;
  lock.exclusive = true;
  lock.owner = owner;
  const node::ClientSession::Ticket ticket = client.session.new_ticket();
  if (dice.one_in(8))
    client.base.env.clock().call_at(client.base.env.now() + dice.between(milliseconds(1), seconds(3)),
                                    [&client, ticket] { client.session.interrupt(ticket); });
  CO_ASSIGN_OR_RETURN(node::LockAnswer answer, co_await client.session.lock(opened.id, opened.handle, lock, ticket));
  if (answer.outcome == net::LockOutcome::withdrawn) ++results.interrupted;
  if (!answer.granted()) co_return Status();
  ++results.locked;
  auto now = co_await client.open(opened.handle);
  Status written;
  if (now.ok()) {
    const std::uint64_t next = number_in(now->content) + 1;
    // Sometimes long enough for a fault, after which another client may have the lock.
    const Duration longest = dice.one_in(8) ? seconds(3) : milliseconds(300);
    CO_RETURN_IF_ERROR(co_await sleep_for(client.base.env, dice.between(Duration(0), longest)));
    written = co_await client.write(answer.handle, next);
    if (written.is(Code::expired)) ++results.refused;
    const bool doubled = written.ok() && !results.written[file].insert(next).second;
    if (doubled) results.first_error = "two clients wrote " + std::to_string(next) + " to " + path_of(file);
  }
  Status unlocked = co_await client.session.unlock(opened.id, lock);
  co_return unlocked.ok() ? std::move(written) : std::move(unlocked);
}

// Uses a file after it was removed.
Task<Status> use_removed(Client& client, Dice& dice, LockResults& results, std::string path) {
  CO_RETURN_IF_ERROR(co_await client.write(path, 1));
  CO_ASSIGN_OR_RETURN(Client::Opened opened, co_await client.open(path));
  const std::uint64_t lost = results.lost;
  CO_RETURN_IF_ERROR(co_await client.base.names.remove(path, node::RemoveWhat::file, kLockTimeout));
  CO_RETURN_IF_ERROR(co_await client.session.pin_open(opened.id, path, kLockTimeout));
  CO_RETURN_IF_ERROR(co_await client.write(opened.handle, 2));
  CO_RETURN_IF_ERROR(co_await sleep_for(client.base.env, dice.between(Duration(0), seconds(1))));
  auto again = co_await client.open(opened.handle);
  const bool wrong = again.ok() && number_in(again->content) != 2;
  if (wrong) results.first_error = "a removed file has lost a change";
  const bool missing = again.is(Code::not_found) && client.session.valid() && results.lost == lost;
  if (missing) results.first_error = "a removed file is gone although its client has it open";
  if (again.ok()) ++results.removed;
  co_return co_await client.session.release_open(opened.id, kLockTimeout);
}

// Like SQLite, all clients show by a shared lock that they use a file. It does not affect the locks of ranges.
node::AdvisoryLock lock_of_users(bool exclusive) {
  node::AdvisoryLock lock;
  lock.kind = node::LockKind::whole;
  lock.exclusive = exclusive;
  return lock;
}

Task<Result<bool>> has_other_users(Client& client) {
  CO_ASSIGN_OR_RETURN(Client::Opened opened, co_await client.open(path_of(0)));
  CO_ASSIGN_OR_RETURN(auto held,
                      co_await client.session.test_lock(opened.id, opened.handle, lock_of_users(true), kLockTimeout));
  co_return held.has_value();
}

Task<Status> join_users(Client& client, LockResults& results) {
  CO_ASSIGN_OR_RETURN(const bool others, co_await has_other_users(client));
  results.others_found += others;
  CO_ASSIGN_OR_RETURN(Client::Opened opened, co_await client.open(path_of(0)));
  CO_RETURN_IF_ERROR(co_await client.session.lock(opened.id, opened.handle, lock_of_users(false)));
  co_return Status();
}

// Works until it is killed, or until the scenario is over.
Task<void> use_locks(Env& env, World* world, ClusterPlan plan, node::AccessKeyText key, std::uint64_t number,
                     LockResults* results) {
  Client client(env, plan, key);
  Dice dice = world->dice("client", number * 1000 + static_cast<std::uint64_t>(world->now().count()) % 1000);
  client.session.on_lost([results] { ++results->lost; });
  Status status = co_await client.base.session.connect(kLockTimeout);
  if (status.ok()) status = co_await join_users(client, *results);
  std::uint64_t turn = 0;
  while (!results->over && !status.is(Code::cancelled)) {
    ++turn;
    if (dice.one_in(4)) {
      std::string path = "/removed-" + std::to_string(number) + "-" + std::to_string(dice.between(0, 1'000'000'000));
      status = co_await use_removed(client, dice, *results, std::move(path));
    } else {
      status = co_await count_up(client, dice, *results, dice.between(0, kCounters - 1), turn % 2);
    }
    if (status.is(Code::cancelled)) break;
    status = co_await sleep_for(env, dice.between(Duration(0), milliseconds(100)));
  }
  co_await client.stop();
}

// When faults end, machines are started again, also this one: the files are created only once.
Task<void> create_files(Env& env, ClusterPlan plan, node::AccessKeyText key, LockResults* results) {
  if (results->ready) co_return;
  Client client(env, plan, key);
  Status status = co_await client.base.session.connect(seconds(30));
  for (std::size_t file = 0; file < kCounters && status.ok(); ++file) status = co_await client.write(path_of(file), 0);
  if (!status.ok()) results->first_error = "creating the files: " + status.error().to_string();
  co_await client.stop();
  results->ready = true;
}

// Locks all files: `found` is set when this is done.
Task<void> lock_all(Env& env, ClusterPlan plan, node::AccessKeyText key, LockResults* results) {
  Client client(env, plan, key);
  Status status = co_await client.base.session.connect(seconds(30));
  const Result<bool> used = co_await has_other_users(client);
  if (status.ok() && !used.ok()) status = used.error();
  if (used.ok() && *used) results->first_error = "the shared lock of a dead client was reported";
  for (std::size_t file = 0; file < kCounters && status.ok(); ++file) {
    auto opened = co_await client.open(path_of(file));
    if (!opened.ok()) status = opened.error();
    if (!opened.ok()) break;
    // Nothing acknowledged may be missing.
    const std::set<std::uint64_t>& written = results->written[file];
    const bool behind = !written.empty() && number_in(opened->content) < *written.rbegin();
    if (behind) results->first_error = "an acknowledged change is missing";
    node::AdvisoryLock lock;
    lock.exclusive = true;
    auto answer = co_await client.session.lock(opened->id, opened->handle, lock, client.session.new_ticket());
    if (!answer.ok()) status = answer.error();
  }
  if (!status.ok()) results->first_error = "locking all files: " + status.error().to_string();
  co_await client.stop();
  results->ready = true;
}

void client_locks(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  Dice dice = world.dice("client-locks");
  ClusterPlan plan;
  plan.nodes = kMembers;
  plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(5));
  LockResults results;
  KilledAtEnd killed(world);
  world.add_machine("creator").start(program(create_files, plan, key, &results));
  if (!run.expect(world.run_until([&] { return results.ready; }, seconds(60)), FailureKind::liveness, "no start"))
    return;
  FaultInjectorOptions faults;
  for (std::size_t number = 1; number <= kMembers; ++number) faults.machines.push_back(world.machine(number).name());
  for (std::size_t number = 1; number <= kLockers; ++number) {
    Machine& machine = world.add_machine("client-" + std::to_string(number));
    machine.keep_running(milliseconds(500));
    machine.start(program(use_locks, &world, plan, key, number, &results));
    faults.machines.push_back(machine.name());
  }
  faults.down_max = 2;
  faults.pause = 4;
  faults.lasts_max = seconds(25);
  faults.disk_hang = faults.disk_full = 0;
  world.every(milliseconds(100), [&world, &results] {
    if (!results.first_error.empty()) world.violation(FailureKind::safety, results.first_error);
  });
  run.inject_faults(faults);
  world.run_for(seconds(90));
  run.stop_faults();
  world.run_for(seconds(35));  // members also forget which clients they have found alive
  run.measure("locked", results.locked);
  run.measure("changes refused", results.refused);
  run.measure("sessions lost", results.lost);
  run.measure("removed files used", results.removed);
  run.measure("interrupted", results.interrupted);
  run.measure("other users found", results.others_found);
  std::size_t written = 0;
  for (const auto& [file, numbers] : results.written) written += numbers.size();
  run.expect(written >= 20, FailureKind::liveness, "only " + std::to_string(written) + " changes under locks");

  // All clients die, probably with locks and removed files. Others wait for these locks for a limited time.
  results.over = true;
  for (std::size_t number = 1; number <= kLockers; ++number)
    world.find_machine("client-" + std::to_string(number))->power_cut();
  results.ready = false;
  const Duration began = world.now();
  world.add_machine("heir").start(program(lock_all, plan, key, &results));
  world.run_until([&] { return results.ready; }, seconds(60));
  run.measure("seconds until all locks are released", static_cast<std::uint64_t>(to_seconds(world.now() - began)));
  if (!run.expect(results.ready && results.first_error.empty(), FailureKind::liveness,
                  "no lock: " + results.first_error))
    return;
  run.expect(world.now() - began <= kReleasedWithin * 5 / 4, FailureKind::liveness, "locks were released too late");
  world.run_for(seconds(60));
  auto report = world.run(world.add_machine("auditor"), deep_check, plan, key);
  if (!run.expect(report.ok(), FailureKind::liveness, report.ok() ? "" : report.error().to_string())) return;
  const std::string finding = report->findings.empty() ? "" : report->findings.front();
  run.expect(report->sound(), FailureKind::safety, "the deep check reports: " + finding);
  run.expect(report->pending_cleanups == 0, FailureKind::liveness,
             std::to_string(report->pending_cleanups) + " open files or locks of dead clients are left");
}

const Registration client_locks_registration("client-locks",
                                             "clients lock files and use removed ones while they and nodes fail",
                                             client_locks);

}  // namespace

}  // namespace vnetfs::sim

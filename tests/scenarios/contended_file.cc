// A program changes a file without a pause and without a lease, while another client gives it names in other
// partitions, moves and removes them. That takes longer than a commit of the writer. Both must get on; and when nodes
// fail, each acknowledged append must be there exactly once.
#include <set>
#include <utility>

#include "base/endian.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kContendedTimeout = seconds(30);
// By the writer, during one call of the other client. That includes the delays of the simulated disks and network.
constexpr std::uint64_t kOvertakingCommitsMax = 1000;
const std::string kContendedPath = "/near/file";

// What the program does again and again.
enum class Contender : std::uint8_t { replace, append, change_mode, count };

// Lives outside the world.
struct ContendedFile {
  Run& run;
  ClusterPlan plan;
  node::AccessKeyText key;
  Contender contender = Contender::append;
  std::set<std::uint64_t> acknowledged;
  std::uint64_t overtaking_max = 0;
  bool faulty = false, ended = false, writer_ended = false;
  std::optional<Status> result;
};

Task<Result<node::Inode>> set_some_mode(FullClient& client, std::uint64_t number) {
  node::AttributeChange change;
  change.mode = static_cast<std::uint32_t>(number % 0777);
  return client.names.set(kContendedPath, false, std::move(change), kContendedTimeout);
}

Task<Result<node::Inode>> change_once(FullClient& client, const ContendedFile& file, std::uint64_t number) {
  if (file.contender == Contender::change_mode && !file.acknowledged.empty())
    co_return co_await set_some_mode(client, number);
  const node::StoreOptions options;
  const ByteVector record = encode(number);
  node::MemorySource source(record);
  if (file.contender == Contender::replace) co_return co_await client.storer.store(kContendedPath, source, options);
  co_return co_await client.storer.write(kContendedPath, node::Storer::kAtEnd, source, options);
}

Task<void> write_without_pause(Env& env, ContendedFile* file) {
  FullClient client(env, file->plan, file->key);
  (void)(co_await client.session.connect(kContendedTimeout)).ok();
  for (std::uint64_t number = 0; !file->ended; ++number) {
    const auto written = co_await change_once(client, *file, number);
    if (written.is(Code::cancelled)) break;
    if (written.ok()) file->acknowledged.insert(number);
    if (!written.ok() && !file->faulty)
      file->run.world().violation(FailureKind::liveness, "the writer fails: " + written.error().to_string());
    // Faults take seconds, in which the simulator would do little else.
    if (file->faulty || !written.ok()) (void)(co_await sleep_for(env, milliseconds(number % 64 == 0 ? 500 : 0))).ok();
  }
  co_await client.session.stop();
  file->writer_ended = true;
}

Task<Status> call_beside_writer(ContendedFile& file, const char* name, Task<Status> call) {
  const std::uint64_t before = file.acknowledged.size();
  const Status done = co_await std::move(call);
  if (file.faulty) co_return Status();
  CO_RETURN_IF_ERROR(done);
  const std::uint64_t overtaking = file.acknowledged.size() - before;
  file.overtaking_max = std::max(file.overtaking_max, overtaking);
  if (overtaking <= kOvertakingCommitsMax) co_return Status();
  co_return Error(Code::timed_out, std::string(name) + " has waited for " + std::to_string(overtaking) + " commits");
}

// As a gateway sets the tags of an object.
Task<Status> set_if_unchanged(FullClient& client) {
  for (unsigned attempt = 0;; ++attempt) {
    CO_ASSIGN_OR_RETURN(const node::Inode seen, co_await client.names.stat(kContendedPath, false, kContendedTimeout));
    node::Change change = client.names.change(kContendedTimeout);
    change.only_if.version = seen.version;
    change.contended = attempt >= 4;
    node::op::SetAttributes set;
    set.attributes.gid = attempt;
    const Status done = co_await client.files.apply_for_status(kContendedPath, std::move(set), std::move(change));
    if (!done.is(Code::precondition_failed)) co_return done;
  }
}

Task<Status> change_names(Env& env, ContendedFile& file, FullClient& client, int round) {
  for (const std::size_t enough = file.acknowledged.size() + 3; file.acknowledged.size() < enough;)
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(5)));
  const std::string far = "/far/" + std::to_string(round), near = "/near/" + std::to_string(round);
  node::RemoteNamespace& names = client.names;
  CO_RETURN_IF_ERROR(co_await call_beside_writer(file, "a conditional change", set_if_unchanged(client)));
  auto naming = file.contender == Contender::replace
                    ? names.rename(kContendedPath, far, true, kContendedTimeout)
                    : node::without_response(names.link(kContendedPath, far, kContendedTimeout));
  CO_RETURN_IF_ERROR(co_await call_beside_writer(file, "a new name", std::move(naming)));
  CO_RETURN_IF_ERROR(co_await call_beside_writer(file, "a move", names.rename(far, near, true, kContendedTimeout)));
  co_return co_await call_beside_writer(file, "a removal",
                                        names.remove(near, node::RemoveWhat::file, kContendedTimeout));
}

Task<Status> check_appends(Env& env, ContendedFile& file, FullClient& client) {
  while (!file.writer_ended) CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(100)));
  if (file.contender != Contender::append) co_return Status();
  node::MemorySink sink;
  const node::FetchOptions options;
  CO_RETURN_IF_ERROR(co_await client.fetcher.fetch(kContendedPath, sink, options));
  const ByteVector content = sink.take();
  std::set<std::uint64_t> found;
  for (std::size_t at = 0; at + sizeof(std::uint64_t) <= content.size(); at += sizeof(std::uint64_t))
    found.insert(load_le<std::uint64_t>(content.data() + at));
  if (found.size() * sizeof(std::uint64_t) != content.size() || !std::ranges::includes(found, file.acknowledged))
    file.run.world().violation(FailureKind::safety, "an append is lost, or is there twice");
  co_return Status();
}

Task<Status> contend(Env& env, ContendedFile& file, FullClient& client) {
  constexpr int kRounds = 4;
  const node::Attributes usual;
  CO_RETURN_IF_ERROR(co_await client.session.connect(kContendedTimeout));
  for (const char* directory : {"/near", "/far"})
    CO_RETURN_IF_ERROR(co_await client.names.make_directory(directory, false, usual, kContendedTimeout));
  World& world = file.run.world();
  world.after(Duration(0), [&world, &file] { world.add_machine().start(program(write_without_pause, &file)); });
  for (int round = 0; round < kRounds; ++round) CO_RETURN_IF_ERROR(co_await change_names(env, file, client, round));
  FaultInjectorOptions faults;
  faults.machines = {"m1", "m2", "m3"};
  faults.disk_full = faults.wall_jump = 0;
  file.faulty = true;
  file.run.inject_faults(faults);
  int round = kRounds;
  for (const Instant end = env.now() + seconds(20); env.now() < end; ++round)
    CO_RETURN_IF_ERROR(co_await change_names(env, file, client, round));
  file.run.stop_faults();
  file.ended = true;
  co_return co_await check_appends(env, file, client);
}

Task<void> run_contender(Env& env, ContendedFile* file) {
  FullClient client(env, file->plan, file->key);
  const Status result = co_await contend(env, *file, client);
  co_await client.session.stop();
  file->result = result;
}

void contended_file(Run& run) {
  WorldOptions options;
  options.buggify_sites = 0.25;
  World& world = run.make_world(options);
  ContendedFile file{.run = run,
                     .contender = static_cast<Contender>(run.seed() % std::to_underlying(Contender::count))};
  file.key = start_cluster(world, file.plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(15));  // replicas and leaderships spread
  KilledAtEnd killed(world);
  world.add_machine().start(program(run_contender, &file));
  world.run_until([&file] { return file.result.has_value(); });
  run.measure("commits during the slowest call", file.overtaking_max);
  if (file.result && !file.result->ok()) world.violation(FailureKind::liveness, file.result->error().to_string());
  run.expect(file.result.has_value(), FailureKind::liveness, "the client does not finish");
}

const Registration contended_file_registration("contended-file", "slow changes get through beside a tireless writer",
                                               contended_file);

}  // namespace

}  // namespace vnetfs::sim

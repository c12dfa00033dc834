// Several clients change the same files in place: they write ranges, append, truncate, punch holes and read, while
// nodes and clients are killed. All changes of a file must have a common order, and none fails because of the others.
// One scenario uses complete nodes, of which one joins and one is drained; the other uses records in memory that are
// often busy or return unknown outcomes.
#include "node/client/transfer/file_reader.h"
#include "node/client/transfer/storer.h"
#include "tests/scenarios/edit_history.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/join_and_drain.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/storage_node.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kSharers = 3, kSharedFiles = 8, kChangesOfEach = 14, kFirstCells = 12;
constexpr int kCreationTries = 10;
constexpr Duration kRequestTime = seconds(8);

struct SharedFile {
  std::string path;
  std::size_t cell = 0;  // bytes
  std::deque<EditOperation> operations;
  std::uint16_t values = 1;
};

// Lives outside the world.
struct SharedFiles {
  std::vector<SharedFile> files;
  std::vector<std::size_t> at = std::vector<std::size_t>(kSharers, 0);  // the file that each client changes
  std::uint64_t changed = 0, refused = 0, unknown = 0, read = 0;
  std::size_t ended = 0;
  std::optional<Status> created, all_read;
};

struct SharingClient {
  node::RemoteMetadataClient& files;
  node::ChunkHolders& holders;
};
using SharingWork = Task<void> (*)(Env&, SharingClient, World*, SharedFiles*, std::size_t);
using EnterSharing = std::function<Task<void>(Env&, SharingWork, std::size_t)>;

Task<Status> read_shared(Env& env, SharingClient client, World* world, SharedFiles* shared, SharedFile& file) {
  EditOperation& operation = file.operations.emplace_back();
  operation.begun = world->now();
  auto opened = co_await client.files.open(file.path, kRequestTime);
  if (!opened.ok()) co_return opened.error();
  node::FileReader reader(env, client.files, client.holders, std::move(*opened));
  auto bytes = co_await reader.read(0, node::FileReader::kReadMax);
  if (!bytes.ok()) co_return bytes.error();
  auto cells = cells_of(file.cell, bytes->view());
  if (!cells) world->violation(FailureKind::safety, "a cell has bytes of several changes: " + file.path);
  if (cells) operation.seen = std::move(*cells);
  operation.ended = world->now();
  operation.known = true;
  ++shared->read;
  co_return Status();
}

node::FileEdit draw_edit(Random& random, SharedFile& file, EditOperation& operation) {
  using Kind = EditOperation::Kind;
  node::FileEdit edit;
  const std::uint64_t choice = random.below(8);
  operation.from = random.below(2 * kFirstCells);
  operation.count = 1 + random.below(4);
  operation.kind = choice < 3 ? Kind::write : choice < 6 ? Kind::append : choice < 7 ? Kind::punch : Kind::resize;
  if (operation.kind == Kind::resize) {
    operation.count = random.below(2 * kFirstCells);
    edit.size = operation.count * file.cell;
  } else if (operation.kind == Kind::punch) {
    node::FileRange& hole = edit.holes.emplace_back();
    hole.offset = operation.from * file.cell;
    hole.length = operation.count * file.cell;
  } else {
    operation.value = ++file.values;
    edit.append = operation.kind == Kind::append;
    node::FileEdit::Range& range = edit.ranges.emplace_back();
    range.offset = operation.from * file.cell;
    range.bytes = Buffer::copy_of(cell_bytes(file.cell, operation.value, operation.count));
  }
  return edit;
}

Task<Status> change_shared(Env& env, SharingClient client, World* world, SharedFiles* shared, SharedFile& file) {
  EditOperation& operation = file.operations.emplace_back();
  node::FileEdit edit = draw_edit(env.random(), file, operation);
  node::StoreOptions options;
  options.change.timeout = options.record_timeout = kRequestTime;
  options.send.retry_for = seconds(4);
  node::Storer editor(env, client.files, client.holders);
  operation.begun = world->now();
  auto changed = co_await editor.apply(file.path, std::move(edit), std::move(options));
  operation.ended = world->now();
  operation.known = changed.ok();
  if (changed.ok()) {
    operation.size = changed->size / file.cell;
    ++shared->changed;
    co_return Status();
  }
  const Error& error = changed.error();
  const bool unknown = error.is(Code::outcome_unknown) || error.is(Code::cancelled) || error.is(Code::timed_out) ||
                       error.is(Code::closed);
  operation.refused = !unknown;
  ++(unknown ? shared->unknown : shared->refused);
  const bool wrong = error.is(Code::precondition_failed) || error.is(Code::exists) || error.is(Code::not_found) ||
                     error.is(Code::damaged) || error.is(Code::invalid_argument) || error.is(Code::stale);
  if (wrong) world->violation(FailureKind::safety, "a change of " + file.path + " failed: " + error.to_string());
  co_return error;
}

Task<void> share_files(Env& env, SharingClient client, World* world, SharedFiles* shared, std::size_t number) {
  std::size_t& at = shared->at[number];
  while (at < shared->files.size()) {
    SharedFile& file = shared->files[at];
    if (file.operations.size() >= kSharers * kChangesOfEach) {
      ++at;
      continue;
    }
    Status done;
    if (env.random().chance(0.3)) {
      done = co_await read_shared(env, client, world, shared, file);
    } else {
      done = co_await change_shared(env, client, world, shared, file);
    }
    if (done.is(Code::cancelled)) co_return;
    Status slept = co_await sleep_for(env, milliseconds(env.random().below(400)));
    if (!slept.ok()) co_return;
  }
  ++shared->ended;
}

Task<void> create_shared(Env& env, SharingClient client, World*, SharedFiles* shared, std::size_t) {
  if (shared->created) co_return;  // the end of the faults restarts all machines
  Status created;
  for (const SharedFile& file : shared->files) {
    node::Storer storer(env, client.files, client.holders);
    const ByteVector content = cell_bytes(file.cell, 1, kFirstCells);
    for (int tries = 0; tries < kCreationTries; ++tries) {
      node::MemorySource source(content);
      node::StoreOptions options;
      auto stored = co_await storer.store(file.path, source, std::move(options));
      created = Status();
      if (stored.ok()) break;
      created = stored.error();
    }
    if (!created.ok()) break;
  }
  shared->created.emplace(std::move(created));
}

Task<void> read_all_shared(Env& env, SharingClient client, World* world, SharedFiles* shared, std::size_t) {
  Status read;
  for (SharedFile& file : shared->files) {
    // A node may still be starting.
    const Instant give_up = env.now() + seconds(60);
    do {
      read = co_await read_shared(env, client, world, shared, file);
      if (!read.ok()) file.operations.pop_back();
      Status slept = co_await sleep_for(env, milliseconds(100));
      if (!slept.ok()) co_return;
    } while (!read.ok() && env.now() < give_up);
    if (!read.ok()) break;
  }
  shared->all_read.emplace(std::move(read));
}

void check_histories(Run& run, const SharedFiles& shared) {
  for (const SharedFile& file : shared.files) {
    EditHistory history(file.operations, Cells(kFirstCells, 1));
    const EditHistory::Verdict verdict = history.check();
    if (verdict == EditHistory::Verdict::undecided) run.measure("histories undecided", 1);
    std::string text = "the changes of " + file.path + " have no common order:\n";
    for (const EditOperation& operation : file.operations) text += operation.text();
    run.expect(verdict != EditHistory::Verdict::violated, FailureKind::safety, std::move(text));
  }
}

// Machines m1, m2, … are the nodes. `membership` may be null.
void share(Run& run, std::size_t nodes, const EnterSharing& enter, SharedFiles& shared, JoinAndDrain* membership) {
  World& world = run.world();
  Dice dice = world.dice("sharing clients");
  auto work = [enter](SharingWork what, std::size_t number) {
    return program([enter, what, number](Env& env) { return enter(env, what, number); });
  };
  auto node = [&world](std::size_t number) -> Machine& { return *world.find_machine("m" + std::to_string(number)); };
  world.add_machine("creator").start(work(create_shared, 0));
  world.run_until([&shared] { return shared.created.has_value(); }, seconds(120));
  if (!run.expect(shared.created && shared.created->ok(), FailureKind::liveness, "the files could not be created"))
    return;
  for (std::size_t client = 0; client < kSharers; ++client)
    world.add_machine("client" + std::to_string(client)).start(work(share_files, client));
  FaultInjectorOptions faults;
  for (std::size_t number = 1; number <= nodes; ++number) faults.machines.push_back("m" + std::to_string(number));
  faults.clock_rate = 1;
  run.inject_faults(faults);
  if (membership) membership->begin();
  for (int i = 0; i < 4; ++i) {
    world.run_for(dice.between(seconds(2), seconds(9)));
    Machine& client = *world.find_machine("client" + std::to_string(dice.below(kSharers)));
    if (!client.running()) continue;
    client.kill();
    client.start();
  }
  run.stop_faults();
  world.run_until([&shared] { return shared.ended >= kSharers; }, seconds(600));
  run.measure("changes", shared.changed);
  run.measure("changes refused", shared.refused);
  run.measure("outcomes unknown", shared.unknown);
  run.measure("reads", shared.read);
  run.expect(shared.ended >= kSharers, FailureKind::liveness, "the clients did not finish");
  if (world.failure() != FailureKind::none) return;

  // All nodes lose power at once and restart.
  for (std::size_t number = 1; number <= nodes; ++number) node(number).power_cut();
  for (std::size_t number = 1; number <= nodes; ++number)
    if (!node(number).running()) node(number).start();
  world.run_for(seconds(3));
  world.add_machine("reader").start(work(read_all_shared, 0));
  world.run_until([&shared] { return shared.all_read.has_value(); }, seconds(300));
  run.expect(shared.all_read.has_value(), FailureKind::liveness, "reading all files took too long");
  if (shared.all_read && !shared.all_read->ok())
    run.expect(false, FailureKind::safety, "a file is lost: " + shared.all_read->error().to_string());
  check_histories(run, shared);
}

WorldOptions sharing_options() {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.3;
  return options;
}

SharedFiles draw_files(Dice& dice) {
  SharedFiles shared;
  for (std::size_t i = 0; i < kSharedFiles; ++i) {
    SharedFile& file = shared.files.emplace_back();
    file.path = "/shared" + std::to_string(i);
    file.cell = std::size_t(1) << dice.between(std::size_t(6), std::size_t(15));
    if (dice.one_in(2)) file.cell += 2 * dice.below(500);
  }
  return shared;
}

node::FilePolicy draw_sharing_policy(Dice& dice) {
  node::FilePolicy policy;
  policy.chunks.cut = chunker::CutPolicy::fixed(dice.one_in(2) ? 4 * kKiB : 64 * kKiB);
  policy.inline_max = dice.one_in(2) ? 4 * kKiB : 64 * kKiB;
  return policy;
}

Task<void> enter_sharing_cluster(Env& env, ClusterPlan plan, node::AccessKeyText key, World* world, SharedFiles* shared,
                                 SharingWork work, std::size_t number) {
  FullClient end(env, plan, key);
  Status connected = co_await end.session.connect(seconds(60));
  SharingClient client{end.files, end.holders};
  if (connected.ok()) co_await work(env, client, world, shared, number);
  co_await end.session.stop();
}

Task<Status> set_root_policy(Env& env, ClusterPlan plan, node::AccessKeyText key, node::FilePolicy policy) {
  FullClient end(env, plan, key);
  Status done = co_await end.session.connect(seconds(60));
  node::AttributeChange change;
  change.policy = policy;
  if (done.ok()) {
    auto set = co_await end.names.set("/", true, change, seconds(30));
    if (!set.ok()) done = set.error();
  }
  co_await end.session.stop();
  co_return done;
}

void shared_files(Run& run) {
  World& world = run.make_world(sharing_options());
  Dice dice = world.dice("shared-files");
  SharedFiles shared = draw_files(dice);
  KilledAtEnd killed(world);
  ClusterPlan plan;
  plan.encrypted = encrypts_nodes(world);
  plan.nodes = dice.between(3, 5);
  const node::FilePolicy policy = draw_sharing_policy(dice);
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  Status set = world.run(world.add_machine("administrator"), set_root_policy, plan, key, policy);
  if (!run.expect(set.ok(), FailureKind::liveness, set.ok() ? "" : set.error().to_string())) return;
  EnterSharing enter = [=, &world, &shared](Env& env, SharingWork work, std::size_t number) {
    return enter_sharing_cluster(env, plan, key, &world, &shared, work, number);
  };
  JoinAndDrain membership(run, plan, key);
  share(run, plan.nodes, enter, shared, &membership);
  membership.measure();
}

Task<void> enter_sharing_stand_ins(Env& env, ClusterFacts facts, World* world, SharedFiles* shared, SharingWork work,
                                   std::size_t number) {
  ClientEndpoint end(env, facts, facts.nodes + 1 + number);
  SharingClient client{end.files, end.end.holders};
  co_await work(env, client, world, shared, number);
  co_await end.stop();
}

void shared_files_unknown_outcomes(Run& run) {
  World& world = run.make_world(sharing_options());
  Dice dice = world.dice("shared-files");
  dht::LocalPartitions partitions(16);
  SharedFiles shared = draw_files(dice);
  KilledAtEnd killed(world);
  ClusterFacts facts;
  facts.seed = run.seed();
  facts.nodes = dice.between(3, 5);
  facts.partitions = &partitions;
  facts.records.delay_max = milliseconds(5);
  facts.records.busy = 0.01;
  facts.records.unknown_done = 0.02;
  facts.records.unknown_not_done = 0.02;
  make_root(world, world.add_machine("founder"), partitions, draw_sharing_policy(dice));
  for (std::size_t number = 1; number <= facts.nodes; ++number) {
    Machine& machine = world.add_machine("m" + std::to_string(number));
    machine.keep_running(milliseconds(300));
    machine.start([facts, number](Env& env) -> std::unique_ptr<Program> {
      return std::make_unique<StorageNode>(env, facts, number);
    });
  }
  EnterSharing enter = [=, &world, &shared](Env& env, SharingWork work, std::size_t number) {
    return enter_sharing_stand_ins(env, facts, &world, &shared, work, number);
  };
  share(run, facts.nodes, enter, shared, nullptr);
}

const Registration sharing_registration("shared-files", "changes of a file by several clients have a common order",
                                        shared_files);
const Registration sharing_unknown_registration("shared-files-unknown",
                                                "the same when records are busy or outcomes unknown",
                                                shared_files_unknown_outcomes);

}  // namespace

}  // namespace vnetfs::sim

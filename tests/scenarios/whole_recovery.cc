// Two or three of five nodes fail, so that partitions lose their majority or all replicas. Two administrators recover
// them at the same time, while another node restarts. The result must be what was forecast, and everything else must be
// untouched. The failed nodes are evicted, or return together: they must not serve old data, nor accept changes that
// are lost. Moves, links and a snapshot that only some partitions lose must not cost any file its chunks.
#include "tests/scenarios/whole_recovery.h"

#include <algorithm>

#include "dht/partition/key_space.h"
#include "dht/records_client/epoch_coordinator.h"
#include "net/messages/read_records.h"
#include "net/messages/recovery.h"
#include "node/client/remote/remote_trash.h"
#include "node/server/access/access_registry.h"
#include "tests/scenarios/deep_check.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/fabric.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace disaster {
namespace {

using Body = Task<Status> (*)(FullClient&, State&);

// Errors with this code are violations of safety, and not worth another attempt.
Error wrong(std::string what) { return Error(Code::internal, std::move(what)); }

// Repeats the body, each time with a new connection, until it succeeds.
Task<Status> as_client(Env& env, State* state, node::AccessKeyText key, std::set<std::size_t> contacts, Body body) {
  ClusterPlan plan = state->plan;
  plan.contacts = std::move(contacts);
  const Instant until = env.now() + kStep;
  while (true) {
    FullClient client(env, plan, key);
    Status done = co_await client.session.connect(kRequest);
    if (done.ok()) done = co_await body(client, *state);
    co_await client.session.stop();
    if (done.ok() || done.is(Code::internal) || env.now() >= until) co_return done;
    CO_RETURN_IF_ERROR(co_await sleep_for(env, kPause));
  }
}

Task<Status> store_file(FullClient& at, std::string path, std::string content) {
  node::MemorySource source(as_bytes(content));
  node::StoreOptions options;
  options.change = at.names.change(kRequest);
  options.record_timeout = kRequest;
  auto stored = co_await at.storer.store(path, source, options);
  if (!stored.ok()) co_return std::move(stored).error().with_context("cannot store " + path);
  co_return Status();
}

Task<Status> expect_file(FullClient& at, std::string path, std::string content) {
  node::MemorySink sink;
  node::FetchOptions options;
  options.record_timeout = kRequest;
  auto fetched = co_await at.fetcher.fetch(path, sink, options);
  if (fetched.is(Code::not_found)) co_return wrong(path + " is missing");
  if (!fetched.ok()) co_return std::move(fetched).error().with_context("cannot fetch " + path);
  const ByteVector bytes = sink.take();
  if (as_text(bytes) != content) co_return wrong(path + " has other content: " + std::string(as_text(bytes)));
  co_return Status();
}

// Every partition has its voters on its owners, and no other members.
Task<Status> await_placement(FullClient& at, State& state) {
  for (const net::Member& member : at.session.members().members)
    state.machines[member.id] = std::stoul(member.address.host.substr(1));
  CO_ASSIGN_OR_RETURN(const auto report, co_await at.session.report(net::status::kPartitions, kRequest));
  if (state.machines.size() < kNodes || report.partitions.size() < kPartitions) co_return Code::busy;
  for (const net::PartitionReport& partition : report.partitions) {
    const Id position = dht::partition_id(partition.id, kPartitions);
    const std::vector<NodeId> nodes = node::ring_of(at.session.members()).owners(position, kReplicas);
    auto placed = [&nodes](const auto& member) { return member.voter && std::ranges::count(nodes, member.node) == 1; };
    if (partition.members.size() != kReplicas || !std::ranges::all_of(partition.members, placed))
      co_return Error(Code::busy, "partition " + std::to_string(partition.id) + " does not have all its replicas");
    for (const NodeId& node : nodes) state.replicas[partition.id].insert(state.machines.at(node));
  }
  co_return Status();
}

// Stores a small file in each directory, and one in a chunk in its subdirectory.
Task<Status> store_round(FullClient& at, State& state, std::string name, bool late) {
  for (const auto& [directory, partition] : state.directories) {
    StoredFile file;
    const std::string path = directory + "/" + name;
    file.content = "the first content of " + path;
    file.partitions = {partition, state.directories.at(directory.substr(0, 3))};
    file.late = late;
    CO_RETURN_IF_ERROR(co_await store_file(at, path, file.content));
    state.files[path] = std::move(file);
  }
  co_return Status();
}

Task<Status> fill(FullClient& at, State& state) {
  node::AttributeChange chunked;
  node::FilePolicy& policy = chunked.policy.emplace();
  policy.replicas = policy.replicas_min = kChunkCopies;
  policy.chunks.cut = chunker::CutPolicy::fixed(64 * kKiB);
  const node::Attributes attributes;
  for (std::size_t i = 0; i < 2 * kDirectories; ++i) {
    const std::string path = "/d" + std::to_string(i / 2) + (i % 2 == 0 ? "" : "/chunks");
    CO_ASSIGN_OR_RETURN(const node::Inode made, co_await at.names.make_directory(path, true, attributes, kRequest));
    state.directories[path] = dht::partition_of(made.id, kPartitions);
    if (i % 2 == 0) continue;
    auto set = co_await at.names.set(path, true, chunked, kRequest);
    if (!set.ok()) co_return set.error();
    // It stays in the trash, where check_metadata() finds out whether its chunk has a record and a reference.
    const std::string removed = path + "/removed";
    CO_RETURN_IF_ERROR(co_await store_file(at, removed, removed));
    CO_RETURN_IF_ERROR(co_await at.names.remove(removed, node::RemoveWhat::file, kRequest));
  }
  net::CreateKeyRequest request;
  request.rules.emplace_back("rw:/");
  CO_ASSIGN_OR_RETURN(const auto created, co_await at.session.ask<net::CreateKey>(request, kRequest));
  CO_ASSIGN_OR_RETURN(state.reader, node::AccessKeyText::parse(created.key));
  co_return co_await store_round(at, state, "early", false);
}

// The check after the recovery finds no copy of some of these. check_metadata() requires one when the nodes are back.
Task<Status> store_single_copies(FullClient& at, State&) {
  node::AttributeChange single;
  single.policy = {.replicas = 1, .replicas_min = 1, .inline_max = 0};
  const node::Attributes attributes;
  CO_RETURN_IF_ERROR(co_await at.names.make_directory("/single", true, attributes, kRequest));
  CO_RETURN_IF_ERROR(co_await at.names.set("/single", true, single, kRequest));
  for (std::uint32_t i = 0; i < 2 * kPartitions; ++i) {
    const std::string path = "/single/" + std::to_string(i);
    CO_RETURN_IF_ERROR(co_await store_file(at, path, path));
  }
  co_return Status();
}

// A manifest with nodes, and more files than the check covers with one request.
Task<Status> store_bulk(FullClient& at, State& state) {
  const std::string directory = state.snapshot_of.empty() ? chunks_directory(0) : state.snapshot_of;
  std::string large;
  for (std::size_t i = 0; i <= chunker::kRootRecordsMax; ++i) large.append(64 * kKiB, static_cast<char>(1 + i));
  for (std::size_t i = 0; i < 800; ++i) {
    const std::string name = "/bulk" + std::to_string(i), content = i == 0 ? large : i < 40 ? name : "";
    CO_RETURN_IF_ERROR(co_await store_file(at, directory + name, content));
    if (!content.empty()) expect_later(state, directory, name, StoredFile{content, {}, false, false});
  }
  co_return Status();
}

// A step may be repeated, so the change may have been made before.
Status done_or(Code before, Status status) { return status.is(before) ? Status() : status; }

Task<Status> link_file(FullClient& at, std::string path, std::string to) {
  auto linked = co_await at.names.link(std::move(path), std::move(to), kRequest);
  co_return linked.ok() || linked.is(Code::exists) ? Status() : Status(linked.error());
}

Task<Status> store_movable(FullClient& at, State& state) {
  for (std::size_t i = 0; i < kDirectories; ++i) {
    const std::string directory = chunks_directory(i), path = directory + "/linked";
    CO_RETURN_IF_ERROR(co_await store_file(at, directory + "/moving", "moving " + directory));
    CO_RETURN_IF_ERROR(co_await store_file(at, path, path));
    CO_ASSIGN_OR_RETURN(const node::Inode inode, co_await at.names.stat(path, false, kRequest));
    // The check removes the names of lost inodes, which the forecast has counted.
    if (!state.emptied.contains(dht::partition_of(inode.id, kPartitions)))
      CO_RETURN_IF_ERROR(co_await link_file(at, path, path + "-early"));
  }
  co_return Status();
}

// Each directory moves a file to the next one, where it may be removed, and gives another one a name there.
Task<Status> change_late(FullClient& at, State& state) {
  for (std::size_t i = 0; i < kDirectories; ++i) {
    const std::string from = chunks_directory(i), to = chunks_directory(i + 1);
    Status moved = co_await at.names.rename(from + "/moving", to + "/moved", false, kRequest);
    if (moved.ok() && i % 2 == 0) moved = co_await at.names.remove(to + "/moved", node::RemoveWhat::file, kRequest);
    CO_RETURN_IF_ERROR(done_or(Code::not_found, moved));
    expect_later(state, from, "/moving", StoredFile{"moving " + from, {}, false, true});
    if (i % 2 == 1) expect_later(state, to, "/moved", StoredFile{"moving " + from, {}, true, false});
    Status linked = co_await link_file(at, from + "/linked-early", to + "/linked-late");
    CO_RETURN_IF_ERROR(done_or(Code::not_found, linked));
  }
  co_return co_await store_round(at, state, "late", true);
}

Task<Status> take_snapshot(FullClient& at, State& state) {
  for (std::size_t i = 0; i < kSnapshotFiles; ++i) {
    const std::string path = state.snapshot_of + "/old" + std::to_string(i);
    CO_RETURN_IF_ERROR(co_await store_file(at, path, path));
    CO_ASSIGN_OR_RETURN(state.snapshot_files[path], co_await chunk_of_file(at.files, path, kRequest));
  }
  auto taken = co_await at.names.create_snapshot(state.snapshot_of, "before", kRequest);
  if (!taken.ok() && !taken.is(Code::exists)) co_return taken.error();
  for (std::size_t i = 0; i < kSnapshotFiles; ++i) {
    const std::string path = state.snapshot_of + "/old" + std::to_string(i);
    if (i % 2 == 0) CO_RETURN_IF_ERROR(co_await store_file(at, path, "later " + path));
    if (i % 2 == 1) CO_RETURN_IF_ERROR(co_await at.names.remove(path, node::RemoveWhat::file, kRequest));
  }
  co_return Status();
}

Task<Status> empty_trash(FullClient& at, State&) {
  node::RemoteTrash trash(at.env, at.files, at.names, kRequest);
  auto emptied = co_await trash.empty("/");
  co_return emptied.ok() ? Status() : Status(emptied.error());
}

// Otherwise it is erased after the grace period.
Task<Result<bool>> is_in_use(FullClient& at, ChunkId chunk) {
  std::vector<ChunkId> chunks(1, chunk);
  CO_ASSIGN_OR_RETURN(const auto records, co_await at.files.find_chunks(std::move(chunks), kRequest));
  co_return records.front() && records.front()->unreferenced_since == 0;
}

Task<Status> read_snapshot(FullClient& at, State& state) {
  const Id epochs = dht::EpochCoordinator::pending_key().partition_key;
  if (!state.lossless && state.recovered.contains(dht::partition_of(epochs, kPartitions))) co_return Status();
  for (const auto& [path, chunk] : state.snapshot_files) {
    const std::string old = state.snapshot_of + "/.snapshots/before" + path.substr(state.snapshot_of.size());
    CO_ASSIGN_OR_RETURN(const bool in_use, co_await is_in_use(at, chunk));
    if (!in_use) co_return wrong("the chunk of " + old + " is not kept");
    CO_RETURN_IF_ERROR(co_await expect_file(at, old, path));
  }
  co_return Status();
}

Task<Status> delete_snapshot(FullClient& at, State& state) {
  Status deleted = co_await at.names.delete_snapshot(state.snapshot_of, "before", kRequest);
  CO_RETURN_IF_ERROR(done_or(Code::not_found, deleted));
  for (const auto& file : state.snapshot_files) {
    CO_ASSIGN_OR_RETURN(const bool in_use, co_await is_in_use(at, file.second));
    if (in_use) co_return Error(Code::busy, "the chunk of " + file.first + " stays in use");
  }
  co_return Status();
}

Task<Status> expect_refusal(FullClient& at, std::set<std::uint32_t> partitions, Code code, std::string why) {
  auto done = co_await at.session.ask<net::RecoverPartitions>(request_for(partitions), kStep);
  if (done.ok()) co_return wrong("partitions were recovered although " + why);
  co_return done.is(code) ? Status() : Status(done.error());
}

Task<Status> recover_running(FullClient& at, State&) {
  return expect_refusal(at, {0}, Code::precondition_failed, "they have a majority");
}

Task<Status> recover_without_rights(FullClient& at, State& state) {
  return expect_refusal(at, state.recovered, Code::permission_denied, "the key does not permit it");
}

Task<Status> recover_too_early(FullClient& at, State& state) {
  return expect_refusal(at, state.recovered, Code::precondition_failed, "the nodes have failed a moment ago");
}

Task<Status> read_forecast(FullClient& at, State& state) {
  const net::ReportRecoveryRequest request;
  CO_ASSIGN_OR_RETURN(state.forecast, co_await at.session.ask<net::ReportRecovery>(request, kStep));
  for (const net::AbsentNode& absent : state.forecast.absent)
    if (!absent.responds && (!absent.why.empty() || !state.failed.contains(state.machines.at(absent.node))))
      co_return Error(Code::busy, "a node may be running: " + absent.why);
  std::set<std::uint32_t> shown, empty;
  for (const net::PartitionForecast& partition : state.forecast.partitions) {
    shown.insert(partition.partition);
    if (partition.empty) empty.insert(partition.partition);
  }
  if (shown != state.recovered || empty != state.emptied) co_return wrong("the forecast names the wrong partitions");
  co_return Status();
}

Task<Status> recover_all(FullClient& at, State& state) {
  net::RecoverPartitionsRequest request = request_for(state.recovered);
  for (std::size_t i = 0; i < request.partitions.size(); ++i) {
    const net::PartitionForecast& forecast = state.forecast.partitions[i];
    if (forecast.empty) continue;
    request.partitions[i].log_term = forecast.replicas.front().log_term;
    request.partitions[i].log_index = forecast.replicas.front().log_index;
  }
  auto done = co_await at.session.ask<net::RecoverPartitions>(std::move(request), kStep);
  co_return done.ok() ? Status() : Status(done.error());
}

Task<Status> recover_again(FullClient& at, State& state) {
  CO_ASSIGN_OR_RETURN(const auto done,
                      co_await at.session.ask<net::RecoverPartitions>(request_for(state.recovered), kStep));
  if (!done.rebuilt.empty()) co_return wrong("partitions were rebuilt twice");
  co_return Status();
}

Task<Result<std::uint64_t>> count_files(FullClient& at, std::uint32_t partition) {
  net::ReadRecordsRequest request;
  request.partition = partition;
  for (const net::Member& member : std::vector<net::Member>(at.session.members().members)) {
    if (member.health != net::Health::alive) continue;
    const net::CallOptions options(kRequest);
    auto page = co_await at.session.peers().call<net::ReadRecords>(at.session.target(member.id), request, options);
    if (!page.ok()) continue;
    auto is_file = [](const net::ReadRecord& record) {
      return node::name_in(record.name, node::RecordKind::entry) &&
             node::decode_entry(record.value)->kind != node::EntryKind::directory;
    };
    co_return static_cast<std::uint64_t>(std::ranges::count_if(page->response.records, is_file));
  }
  co_return Code::not_leader;
}

Task<Status> compare_with_forecast(FullClient& at, State& state) {
  const net::ReportRecoveryRequest request;
  CO_ASSIGN_OR_RETURN(const auto report, co_await at.session.ask<net::ReportRecovery>(request, kStep));
  if (!report.partitions.empty()) co_return Error(Code::busy, "partitions have no majority");
  if (report.recoveries.size() != state.recovered.size()) co_return wrong("other partitions were recovered");
  for (std::size_t i = 0; i < report.recoveries.size(); ++i) {
    const net::Recovery& recovery = report.recoveries[i];
    const net::PartitionForecast& forecast = state.forecast.partitions[i];
    if (recovery.stage != net::RecoveryStage::checked) co_return Error(Code::busy, "the check is not complete");
    CO_ASSIGN_OR_RETURN(const std::uint64_t files, co_await count_files(at, recovery.partition));
    // The check adds the names that files in other partitions list, and reports them.
    const net::ListLossesRequest first{.partition = recovery.partition};
    CO_ASSIGN_OR_RETURN(const auto listed, co_await at.session.ask<net::ListLosses>(first, kStep));
    const auto restored = static_cast<std::uint64_t>(
        std::ranges::count(listed.losses, "may lack its last change", &net::RecoveryLoss::what));
    if (recovery.partition != forecast.partition ||
        files - restored != (forecast.empty ? 0 : forecast.replicas.front().content.value().files))
      co_return wrong("partition " + std::to_string(forecast.partition) + " differs from the forecast");
  }
  co_return Status();
}

Task<Status> read_files(FullClient& at, State& state) {
  for (const auto& [path, file] : state.files) CO_RETURN_IF_ERROR(co_await expect_file(at, path, file.content));
  co_return Status();
}

// Every directory can be used, also where it was lost. The old replicas do not have these changes.
Task<Status> change_files(FullClient& at, State& state) {
  const node::Attributes attributes;
  for (std::size_t i = 0; i < kDirectories; ++i) {
    const std::string directory = "/d" + std::to_string(i), path = directory + "/early";
    auto made = co_await at.names.make_directory(directory, true, attributes, kRequest);
    if (!made.ok()) co_return made.error();
    state.files[path].content = "the second content of " + path;
    CO_RETURN_IF_ERROR(co_await store_file(at, path, state.files[path].content));
  }
  co_return Status();
}

Task<Status> use_directory(FullClient& at, State& state) {
  const std::string directory = "/d" + std::to_string(at.env.random().below(kDirectories));
  CO_RETURN_IF_ERROR(co_await expect_file(at, directory + "/early", state.files.at(directory + "/early").content));
  const std::string path = directory + "/returned" + std::to_string(at.env.random().next());
  CO_RETURN_IF_ERROR(co_await store_file(at, path, path));
  state.files[path].content = path;
  co_return Status();
}

Task<Status> evict_failed(FullClient& at, State& state) {
  for (const auto& [id, machine] : state.machines) {
    if (!state.failed.contains(machine)) continue;
    net::SetMembershipStateRequest request;
    request.ids.assign(1, id);
    request.state = net::MembershipState::evicted;
    request.force = true;
    CO_ASSIGN_OR_RETURN(const auto decided, co_await at.session.ask<net::SetMembershipState>(request, kRequest));
    if (decided.members.at(0).state != net::MembershipState::evicted) co_return wrong("an eviction has no effect");
  }
  co_return Status();
}

// Any other defect could make the garbage collector erase needed chunks.
Task<Status> check_metadata(FullClient& at, State& state) {
  CO_ASSIGN_OR_RETURN(const node::ConsistencyReport report, co_await deep_check(at.env, state.plan, state.key));
  for (const std::string& finding : report.findings) {
    // The partitions forget the epoch of the snapshot one after the other.
    if (finding.ends_with("is not marked for deletion")) co_return Error(Code::busy, finding);
    if (state.lossless || !only_wastes_space(finding)) co_return Error(Code::damaged, finding);
  }
  co_return Status();
}

Task<void> administrator(Env& env, State* state, node::AccessKeyText key, std::set<std::size_t> contacts) {
  Status done = co_await as_client(env, state, key, std::move(contacts), recover_all);
  if (!done.ok()) state->trouble = "cannot recover: " + done.error().to_string();
  ++state->clients_done;
}

// Attempts begin at short intervals, so that some of them meet the node before it knows of the recovery.
Task<void> client_of_returned(Env& env, State* state, std::size_t machine, Duration delay) {
  (void)(co_await sleep_for(env, delay)).ok();
  std::set<std::size_t> contacts;
  contacts.insert(machine);
  Status done = co_await as_client(env, state, state->key, std::move(contacts), use_directory);
  if (!done.ok()) state->trouble = "through a node that has returned: " + done.error().to_string();
  ++state->clients_done;
}

class Story {
 public:
  Story(Run& run, State& state) : run_(run), world_(run.world()), dice_(world_.dice("recovery")), state_(state) {}

  void tell() {
    const auto fate = static_cast<Fate>(dice_.below(3));
    if (!prepare() || !fail(fate) || !recover()) return;
    if (!step("files after the recovery", read_files) || !step("changing files", change_files)) return;
    if (dice_.one_in(3)) restart_survivors();
    if (fate == Fate::destroyed ? !step("evicting", evict_failed) : !bring_back(fate)) return;
    if (!step("the metadata", check_metadata) || !step("emptying the trash", empty_trash)) return;
    world_.run_for(seconds(3));
    if (!state_.snapshot_of.empty() && !(step("the snapshot", read_snapshot) && step("its end", delete_snapshot)))
      return;
    if (step("files at the end", read_files)) (void)step("the metadata at the end", check_metadata);
  }

 private:
  bool step(const std::string& what, Body body) { return step(what, body, state_.key, state_.plan.contacts); }
  bool step(const std::string& what, Body body, const node::AccessKeyText& key, const std::set<std::size_t>& contacts) {
    const Status done = world_.run(*client_, as_client, &state_, key, contacts, body);
    const FailureKind kind =
        done.is(Code::internal) || done.is(Code::damaged) ? FailureKind::safety : FailureKind::liveness;
    return run_.expect(done.ok(), kind, what + ": " + (done.ok() ? "" : done.error().to_string()));
  }
  std::size_t any_of(const std::set<std::size_t>& machines) {
    return *std::next(machines.begin(), static_cast<std::ptrdiff_t>(dice_.below(machines.size())));
  }
  std::vector<Machine*> machines(const std::set<std::size_t>& numbers) {
    std::vector<Machine*> list;
    for (std::size_t number : numbers) list.push_back(&world_.machine(number));
    return list;
  }
  bool await_clients(std::size_t count, FailureKind otherwise) {
    world_.run_until([&] { return state_.clients_done == count || !state_.trouble.empty(); }, 4 * kStep);
    const bool done = std::exchange(state_.clients_done, 0) == count;
    return run_.expect(done && state_.trouble.empty(), otherwise,
                       done || !state_.trouble.empty() ? state_.trouble : "no end");
  }

  bool prepare() {
    state_.plan.nodes = kNodes;
    state_.plan.partitions = kPartitions;
    state_.plan.trash = std::chrono::hours(24);
    state_.plan.topology = dice_.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
    state_.key = start_cluster(world_, state_.plan);
    if (world_.failure() != FailureKind::none) return false;
    client_ = &world_.add_machine();
    for (std::size_t number = 1; number <= kNodes; ++number) state_.plan.contacts.insert(number);
    if (!step("placing partitions", await_placement)) return false;
    // Replicas that were removed may not know it yet, and would count as survivors.
    world_.run_for(seconds(15));
    return step("storing files", fill) && step("recovering without need", recover_running);
  }

  // The failed nodes are members of one partition, whose last member may have been cut off before.
  bool fail(Fate fate) {
    std::set<std::size_t>& survivors = state_.plan.contacts;
    state_.failed = state_.replicas.at(static_cast<std::uint32_t>(dice_.below(kPartitions)));
    std::optional<std::size_t> lagging;
    if (!dice_.one_in(3)) lagging = state_.failed.extract(any_of(state_.failed)).value();
    if (dice_.one_in(2)) lagging.reset();
    predict_partitions();
    if (fate != Fate::destroyed && !step("storing single copies", store_single_copies)) return false;
    if (!step("storing files that are moved", store_movable)) return false;
    if (world_.seed() % kBulkEvery == 0 && !step("storing many files", store_bulk)) return false;
    world_.run_for(seconds(1));
    if (lagging) {
      survivors.erase(*lagging);
      world_.network().partition(machines({*lagging}), machines(survivors));
      world_.network().partition(machines({*lagging}), {client_});
      world_.run_for(seconds(3));
      if (!step("more changes", change_late)) return false;
    }
    if (!state_.snapshot_of.empty() && !step("taking a snapshot", take_snapshot)) return false;
    world_.run_for(seconds(1));
    if (lagging) survivors.insert(*lagging);
    for (std::size_t number : state_.failed) survivors.erase(number);
    predict_files(lagging);
    // So that a survivor knows the key.
    const std::set<std::size_t> asked = {any_of(survivors)};
    if (!lagging && !step("recovering without rights", recover_without_rights, state_.reader, asked)) return false;
    for (Machine* machine : machines(state_.failed)) {
      machine->keep_running(std::chrono::hours(10));
      if (fate == Fate::suspended) machine->pause();
      if (fate != Fate::suspended) machine->power_cut();
    }
    world_.network().heal_all();
    if (fate == Fate::suspended) world_.network().partition(machines(state_.failed), machines(survivors));
    if (!step("recovering too early", recover_too_early, recovery_key(*asked.begin()), asked)) return false;
    return lagging || step("recovering without rights and a majority", recover_without_rights, state_.reader, asked);
  }

  void predict_partitions() {
    for (const auto& [partition, replicas] : state_.replicas) {
      const auto failed = std::ranges::count_if(replicas, [this](std::size_t m) { return state_.failed.contains(m); });
      if (failed >= 2) state_.recovered.insert(partition);
      if (failed == 3) state_.emptied.insert(partition);
    }
    for (std::size_t i = 0; i < kDirectories; ++i)
      if (!state_.recovered.contains(state_.directories.at(chunks_directory(i))))
        state_.snapshot_of = chunks_directory(i);
  }

  // Which files must survive.
  void predict_files(std::optional<std::size_t> lagging) {
    std::set<std::uint32_t> behind;
    for (const std::uint32_t partition : state_.recovered)
      if (lagging && state_.replicas.at(partition).contains(*lagging)) behind.insert(partition);
    const std::size_t lost = std::erase_if(state_.files, [&](const auto& file) {
      auto loses = [&](std::uint32_t in) {
        return state_.emptied.contains(in) || (behind.contains(in) ? file.second.late : file.second.moved);
      };
      return std::ranges::any_of(file.second.partitions, loses);
    });
    state_.lossless = state_.emptied.empty() && behind.empty();
    run_.measure("partitions recovered", state_.recovered.size());
    run_.measure("partitions emptied", state_.emptied.size());
    run_.measure("files lost", lost);
    run_.measure("files kept", state_.files.size());
  }

  node::AccessKeyText recovery_key(std::size_t machine) {
    auto read = [](Env& env) { return read_file(env.disk(), "data/recovery.key", 4 * kKiB); };
    return node::AccessKeyText::parse(as_text(world_.run(world_.machine(machine), read).value())).value();
  }

  void restart_survivors() {
    for (std::size_t number : state_.plan.contacts) restart_node(world_, state_.plan, number);
    for (std::size_t number : state_.plan.contacts) world_.run_until([&] { return is_ready(world_, number); }, kStep);
  }

  bool recover() {
    const std::set<std::size_t>& survivors = state_.plan.contacts;
    // Nodes that restart forget the keys that they knew. If their partition is lost too, it takes --new-root-key.
    const bool keys_lost =
        state_.emptied.contains(dht::partition_of(node::AccessRegistry::keys_partition_key(), kPartitions));
    const bool restarted = dice_.one_in(4) && !keys_lost, interrupted = dice_.one_in(2) && !keys_lost;
    if (restarted) restart_survivors();
    const std::size_t first = any_of(survivors), second = any_of(survivors);
    const node::AccessKeyText first_key = recovery_key(first), second_key = recovery_key(second);
    if (!step("the forecast", read_forecast, restarted ? first_key : state_.key, {first})) return false;
    world_.add_machine().start(program(administrator, &state_, first_key, std::set<std::size_t>{first}));
    world_.run_for(dice_.one_in(2) ? Duration(0) : milliseconds(dice_.below(2500)));
    world_.add_machine().start(program(administrator, &state_, second_key, std::set<std::size_t>{second}));
    if (interrupted) interrupt(any_of(survivors));
    return await_clients(2, FailureKind::liveness) && step("the outcome", compare_with_forecast) &&
           step("recovering again", recover_again);
  }

  // Cuts the power of a node soon after the old replicas were fenced on it.
  void interrupt(std::size_t number) {
    Machine& machine = world_.machine(number);
    auto look = [](Env& env) { return read_file(env.disk(), "data/meta/recoveries", kMiB); };
    for (int i = 0; i < 4000 && !world_.run(machine, look).ok(); ++i) world_.run_for(milliseconds(5));
    // The second survey waits for the nodes that do not respond.
    world_.run_for(dice_.one_in(3) ? microseconds(dice_.below(3000)) : milliseconds(3950 + dice_.below(150)));
    machine.power_cut();
    restart_node(world_, state_.plan, number);
    run_.measure("interruptions", 1);
  }

  // They reach each other a little earlier than the survivors.
  bool bring_back(Fate fate) {
    Fabric& network = world_.network();
    network.heal_all();
    for (Machine* old : machines(state_.failed))
      for (Machine* survivor : machines(state_.plan.contacts)) network.clog(*survivor, *old);
    world_.after(milliseconds(dice_.below(1200)), [&network] { network.heal_all(); });
    constexpr std::size_t kClients = 6;
    for (std::size_t i = 0; i < kClients; ++i) {
      const Duration delay = milliseconds(i * i * 150);
      world_.add_machine().start(program(client_of_returned, &state_, any_of(state_.failed), delay));
    }
    for (std::size_t number : state_.failed) {
      if (fate == Fate::suspended) world_.machine(number).resume();
      if (fate == Fate::restarted) restart_node(world_, state_.plan, number);
    }
    return await_clients(kClients, FailureKind::safety) && step("replacing the old replicas", await_placement);
  }

  Run& run_;
  World& world_;
  Dice dice_;
  State& state_;
  Machine* client_ = nullptr;
};

void lost_majority(Run& run) {
  World& world = run.make_world(WorldOptions());
  State state;
  KilledAtEnd killed(world);
  Story(run, state).tell();
}

const Registration registration(
    "recovery", "partitions lose their majority and are recovered; the old members return or are evicted",
    lost_majority);

}  // namespace
}  // namespace disaster

}  // namespace vnetfs::sim

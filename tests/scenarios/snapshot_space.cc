// A client moves, links, copies, edits and removes files inside and outside of trees with snapshots, while nodes fail.
// Then it removes all files. Exactly the chunks that the remaining snapshots show must stay, after each deletion of
// one, and only the small files of their directories.
#include <algorithm>
#include <set>

#include "base/hash.h"
#include "node/client/transfer/chunk_reader.h"
#include "node/model/protocol/session_messages.h"
#include "node/model/schema/manifest_walk.h"
#include "node/model/schema/session.h"
#include "node/model/schema/snapshot.h"
#include "node/model/schema/temporary_snapshot.h"
#include "tests/scenarios/deep_check.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/dice.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kSpaceTimeout = seconds(20);
// Includes the expiry of uploads that faults have interrupted.
constexpr Duration kSpaceReturnsWithin = seconds(500);
// Files only move to the right, since one that returns to a tree also counts for the snapshots in between.
const std::vector<std::string> kSpacePlaces = {"/inbox", "/home", "/home/ann", "/work", "/cache"};
const std::vector<std::string> kSpaceTrees = {"/home", "/home/ann", "/work"};

class SpaceClient {
 public:
  SpaceClient(Env& env, const ClusterPlan& plan, node::AccessKeyText key, Run& run, std::set<ChunkId>& edited)
      : client_(env, plan, key), random_(env.random()), partitions_(plan.partitions), run_(run), edited_(edited) {}

  Task<Status> prepare() {
    node::AttributeChange change;
    node::FilePolicy& policy = change.policy.emplace();
    policy.inline_max = 1 * kKiB;
    policy.chunks.cut = chunker::CutPolicy::fixed(64 * kKiB);
    const node::Attributes usual;
    for (const std::string& place : kSpacePlaces) {
      CO_RETURN_IF_ERROR(co_await client_.names.make_directory(place, true, usual, kSpaceTimeout));
      CO_RETURN_IF_ERROR(co_await client_.names.set(place, true, change, kSpaceTimeout));
      const std::string directory = new_path(place);
      CO_RETURN_IF_ERROR(co_await client_.names.make_directory(directory, true, usual, kSpaceTimeout));
      CO_RETURN_IF_ERROR(co_await store(directory + "/file", false));
      for (int i = 0; i < 6; ++i) CO_RETURN_IF_ERROR(co_await store(new_path(place), false));
    }
    CO_RETURN_IF_ERROR(co_await client_.names.create_snapshot("/home", "first", kSpaceTimeout));
    co_return Status();
  }

  // Failures do not matter: the snapshots themselves tell what they contain.
  Task<Status> change_files() {
    std::uint64_t changes = 0;
    for (const Instant end = client_.env.now() + seconds(70); client_.env.now() < end;) {
      const Status changed = co_await change_one();
      changes += changed.ok();
      CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, milliseconds(random_.below(600))));
    }
    run_.measure("changes", changes);
    co_return Status();
  }

  Task<Status> check() {
    // A temporary snapshot is not indexed at first.
    CO_RETURN_IF_ERROR(co_await store("/work/late", false));
    CO_RETURN_IF_ERROR(co_await check_temporary());
    std::vector<Taken> snapshots;
    for (const std::string& tree : kSpaceTrees) {
      CO_ASSIGN_OR_RETURN(const auto all, co_await list(tree + "/.snapshots"));
      for (const auto& entry : all) snapshots.push_back({entry.inode.attributes.modified, tree, entry.name});
    }
    std::ranges::sort(snapshots);
    run_.measure("snapshots", snapshots.size());
    for (const std::string& place : kSpacePlaces) {
      CO_ASSIGN_OR_RETURN(const auto all, co_await list(place));
      for (const auto& entry : all)
        if (entry.name != "ann") CO_RETURN_IF_ERROR(co_await remove(place, entry));
    }
    while (true) {
      CO_RETURN_IF_ERROR(co_await await_only_chunks_of(snapshots));
      if (snapshots.empty()) co_return Status();
      CO_RETURN_IF_ERROR(co_await await_only_small_files_of(snapshots));
      for (const std::size_t left = snapshots.size() / 3; snapshots.size() > left;) {
        const auto gone = snapshots.begin() + (random_.chance(0.7) ? 0 : std::ssize(snapshots) / 2);
        CO_RETURN_IF_ERROR(co_await client_.names.delete_snapshot(gone->tree, gone->name, kSpaceTimeout));
        snapshots.erase(gone);
      }
    }
  }

  node::Session& session() { return client_.session; }

 private:
  struct Taken {
    node::FileTime created = 0;
    std::string tree, name;
    auto operator<=>(const Taken&) const = default;
  };

  std::string new_path(const std::string& place) { return place + "/" + random_.id().short_hex(); }

  Task<Result<std::vector<node::ListedInode>>> list(std::string path) {
    CO_ASSIGN_OR_RETURN(auto listing, co_await client_.names.list(path, std::string(), 1000, kSpaceTimeout));
    co_return std::move(listing.entries);
  }

  // Some contents are equal, so that files share chunks.
  Task<Status> store(std::string path, bool in_place) {
    const bool small = !in_place && random_.chance(0.35);
    ByteVector content(small ? 600 : 70'000);
    Dice(random_.chance(0.2) ? random_.below(3) : random_.next()).fill(content);
    // Only a change in place turns a small file into a chunk, which it may overwrite at once.
    if (small) edited_.insert(sha256(content));
    node::MemorySource source(content);
    node::StoreOptions options;
    options.change = client_.names.change(kSpaceTimeout);
    auto storing = in_place ? client_.storer.write(path, random_.below(2) * 64 * kKiB, source, options)
                            : client_.storer.store(path, source, options);
    CO_RETURN_IF_ERROR(co_await std::move(storing));
    co_return Status();
  }

  Task<Status> remove(std::string place, node::ListedInode entry) {
    const std::string path = place + "/" + entry.name;
    if (entry.inode.type != node::FileType::directory)
      co_return co_await client_.names.remove(path, node::RemoveWhat::file, kSpaceTimeout);
    CO_RETURN_IF_ERROR(co_await client_.names.remove_tree(path, kSpaceTimeout));
    co_return Status();
  }

  Task<Status> change_snapshots() {
    const std::string tree = kSpaceTrees[random_.below(kSpaceTrees.size())];
    CO_ASSIGN_OR_RETURN(const auto all, co_await list(tree + "/.snapshots"));
    if (all.size() > 3) co_return co_await client_.names.delete_snapshot(tree, all.front().name, kSpaceTimeout);
    CO_RETURN_IF_ERROR(co_await client_.names.create_snapshot(tree, random_.id().short_hex(), kSpaceTimeout));
    co_return Status();
  }

  Task<Status> change_one() {
    if (random_.chance(0.12)) co_return co_await change_snapshots();
    const std::size_t at = random_.below(kSpacePlaces.size());
    const std::string& place = kSpacePlaces[at];
    CO_ASSIGN_OR_RETURN(auto all, co_await list(place));
    std::erase_if(all, [](const auto& entry) { return entry.name == "ann"; });
    if (all.empty() || random_.chance(0.15)) co_return co_await store(new_path(place), false);
    const node::ListedInode entry = all[random_.below(all.size())];
    const std::string path = place + "/" + entry.name;
    const std::string to = new_path(kSpacePlaces[at + random_.below(kSpacePlaces.size() - at)]);
    const std::uint64_t kind = random_.below(7);
    if (kind == 0) co_return co_await remove(place, entry);
    if (kind <= 2 || entry.inode.type == node::FileType::directory)
      co_return co_await client_.names.rename(path, to, true, kSpaceTimeout);
    if (kind == 4) CO_RETURN_IF_ERROR(co_await add_chunks(path, &edited_));
    if (kind <= 4) co_return co_await store(path, kind == 4);
    if (kind == 5) CO_RETURN_IF_ERROR(co_await client_.names.link(path, new_path("/cache"), kSpaceTimeout));
    if (kind == 6) CO_RETURN_IF_ERROR(co_await client_.names.copy(path, to, kSpaceTimeout));
    co_return Status();
  }

  static Task<Status> insert(std::set<ChunkId>* chunks, ChunkId chunk) {
    chunks->insert(chunk);
    co_return Status();
  }

  Task<Status> add_chunks(std::string path, std::set<ChunkId>* chunks) {
    CO_ASSIGN_OR_RETURN(const node::Inode file, co_await client_.names.stat(path, false, kSpaceTimeout));
    if (!file.manifest) co_return Status();
    node::ChunkReader nodes(client_.env, client_.files, client_.holders);
    node::ManifestWalk walk(client_.env, nodes, std::bind_front(insert, chunks));
    CO_RETURN_IF_ERROR(co_await walk.run(file.manifest.value()));
    co_return Status();
  }

  // Reads all files below the directory, and adds their chunks, their ids and those of the directories.
  Task<Status> read_tree(std::string directory, std::set<ChunkId>* chunks, std::set<Id>* files = nullptr) {
    CO_ASSIGN_OR_RETURN(const auto all, co_await list(directory));
    for (const auto& entry : all) {
      const std::string path = directory + "/" + entry.name;
      if (files) files->insert(entry.inode.id);
      if (entry.inode.type == node::FileType::directory) {
        CO_RETURN_IF_ERROR(co_await read_tree(path, chunks, files));
        continue;
      }
      node::MemorySink sink;
      const node::FetchOptions options;
      const auto fetched = co_await client_.fetcher.fetch(path, sink, options);
      if (!run_.expect(fetched.ok(), FailureKind::safety, path + " cannot be read")) co_return fetched.error();
      CO_RETURN_IF_ERROR(co_await add_chunks(path, chunks));
    }
    co_return Status();
  }

  Task<Status> check_temporary() {
    net::RenewSessionRequest renewal;
    renewal.session = random_.id();
    renewal.opened_ns = client_.env.clock().wall_now().time_since_epoch().count();
    const std::string name = node::temporary_snapshot_name(node::session_id(client_.session.key_id(), renewal.session));
    // Long enough for the epoch to be sealed, and for a chunk to be erased.
    for (; renewal.renewals < 60; ++renewal.renewals) {
      CO_RETURN_IF_ERROR(co_await client_.files.call<net::RenewSession>(renewal, true, kSpaceTimeout));
      if (renewal.renewals == 0) {
        CO_RETURN_IF_ERROR(co_await client_.names.create_snapshot("/work", name, kSpaceTimeout));
        CO_RETURN_IF_ERROR(co_await client_.names.remove("/work/late", node::RemoveWhat::file, kSpaceTimeout));
      }
      CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, seconds(1)));
    }
    std::set<ChunkId> chunks;
    CO_RETURN_IF_ERROR(co_await read_tree("/work/.snapshots/" + name, &chunks));
    co_return co_await client_.names.delete_snapshot("/work", name, kSpaceTimeout);
  }

  Task<Status> await_only_chunks_of(std::vector<Taken> snapshots) {
    std::set<ChunkId> needed;
    for (const Taken& taken : snapshots)
      CO_RETURN_IF_ERROR(co_await read_tree(taken.tree + "/.snapshots/" + taken.name, &needed));
    for (const Instant end = client_.env.now() + kSpaceReturnsWithin;;) {
      CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, seconds(15)));
      CO_ASSIGN_OR_RETURN(const auto records, co_await read_all_records(client_, partitions_));
      std::size_t kept = 0, surplus = 0;
      for (const dht::Record& record : records) {
        surplus += snapshots.empty() && node::name_in(record.key, node::RecordKind::index_by_upload);
        if (!node::name_in(record.key, node::RecordKind::chunk)) continue;
        CO_ASSIGN_OR_RETURN(const auto chunk, node::decode_record<node::ChunkRecord>(record.value));
        if (needed.contains(record.key.partition_key)) {
          kept += chunk.unreferenced_since == 0;
        } else if (snapshots.empty() || !edited_.contains(record.key.partition_key)) {
          surplus += chunk.held();
        }
      }
      if (!run_.expect(kept == needed.size(), FailureKind::safety, "a chunk of a snapshot is marked for deletion"))
        co_return Code::damaged;
      if (surplus == 0) co_return Status();
      if (client_.env.now() > end)
        co_return Error(Code::timed_out, std::to_string(surplus) + " chunks or records stay that none of " +
                                             std::to_string(snapshots.size()) + " snapshots needs");
    }
  }

  Task<Result<std::vector<dht::Record>>> records_at(Taken taken) {
    CO_ASSIGN_OR_RETURN(const auto present, co_await read_all_records(client_, partitions_));
    for (const dht::Record& record : present) {
      if (record.key != node::snapshot_key(record.key.partition_key, taken.name)) continue;
      CO_ASSIGN_OR_RETURN(const auto snapshot, node::decode_record<node::SnapshotRecord>(record.value));
      co_return co_await read_all_records(client_, partitions_, snapshot.epoch);
    }
    co_return Code::not_found;
  }

  // Reads each snapshot after the records of its epoch, and so after all purges that these show.
  Task<Status> await_only_small_files_of(std::vector<Taken> snapshots) {
    for (const Instant end = client_.env.now() + kSpaceReturnsWithin; client_.env.now() < end;) {
      std::set<Id> kept, needed;  // the partition keys of content records
      for (const Taken& taken : snapshots) {
        CO_ASSIGN_OR_RETURN(const auto records, co_await records_at(taken));
        CO_ASSIGN_OR_RETURN(const node::Inode top, co_await client_.names.stat(taken.tree, false, kSpaceTimeout));
        std::set<Id> chunks, files;
        files.insert(top.id);
        CO_RETURN_IF_ERROR(co_await read_tree(taken.tree + "/.snapshots/" + taken.name, &chunks, &files));
        for (const dht::Record& record : records) {
          if (node::name_in(record.key, node::RecordKind::content)) kept.insert(record.key.partition_key);
          Id owner = record.key.partition_key;  // a file with hard links, or a directory with a single part
          if (node::name_in(record.key, node::RecordKind::part))
            owner = node::decode_record<node::PartHeader>(record.value)->directory;
          if (node::name_in(record.key, node::RecordKind::fork))  // its entries may not all have moved yet
            owner = node::decode_record<node::PartFork>(record.value)->directory;
          if (files.contains(owner)) needed.insert(record.key.partition_key);
        }
      }
      if (std::ranges::includes(needed, kept)) co_return Status();
      CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, seconds(30)));
    }
    co_return Error(Code::timed_out, "small files stay whose directories no snapshot has");
  }

  FullClient client_;
  Random& random_;
  const std::uint32_t partitions_;
  Run& run_;
  // Of files before a change in place. A snapshot that is taken before they are released holds them, too.
  std::set<ChunkId>& edited_;
};

using SpaceStep = Task<Status> (SpaceClient::*)();

Task<Status> take_space_step(Env& env, ClusterPlan plan, node::AccessKeyText key, Run* run, std::set<ChunkId>* edited,
                             SpaceStep step) {
  SpaceClient client(env, plan, key, *run, *edited);
  Status status = co_await client.session().connect(seconds(120));
  if (status.ok()) status = co_await (client.*step)();
  co_await client.session().stop();
  co_return status;
}

void snapshot_space(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  Dice dice = world.dice("snapshot space");
  const ClusterPlan plan{.nodes = dice.between(3, 4),
                         .reclaim_grace = seconds(10),
                         .trash = seconds(dice.one_in(2) ? 5 : 0),
                         .part_entries = 4};
  const KilledAtEnd killed(world);
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(5));
  Machine& client = world.add_machine("client");
  std::set<ChunkId> edited;
  auto take = [&](SpaceStep step) {
    const Status done = world.run(client, take_space_step, plan, key, &run, &edited, step);
    return world.failure() == FailureKind::none &&
           run.expect(done.ok(), FailureKind::liveness, done.ok() ? "" : done.error().to_string());
  };
  if (!take(&SpaceClient::prepare)) return;
  FaultInjectorOptions faults;
  for (std::size_t number = 1; number <= plan.nodes; ++number) faults.machines.push_back(world.machine(number).name());
  run.inject_faults(faults);
  if (!take(&SpaceClient::change_files)) return;
  run.stop_faults();
  // Requests of which the client has given up must have ended.
  world.run_for(seconds(75));
  take(&SpaceClient::check);
}

const Registration snapshot_space_registration("snapshot-space", "snapshots hold exactly the chunks of their trees",
                                               snapshot_space);

}  // namespace

}  // namespace vnetfs::sim

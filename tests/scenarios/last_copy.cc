// Read errors and wrong bytes come and go on all disks at once, so they hit every copy of a chunk. Meanwhile files are
// read, stored and removed, disks are scrubbed, and nodes restart. What is intact on a disk must be readable in the
// end, without a command, and the space of everything must return when the files are removed.
#include "net/messages/repair.h"
#include "node/client/remote/client_parts.h"
#include "node/client/remote/cluster_summary.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

class LastCopy {
 public:
  explicit LastCopy(Run& run) : run_(run), world_(run.make_world(WorldOptions())), dice_(world_.dice("last-copy")) {}
  void run();

 private:
  static constexpr Duration kTimeout = seconds(5);
  using Work = Task<Status> (LastCopy::*)(node::ClientParts&);
  struct Flip {
    std::size_t machine = 0;
    std::string path;
    std::uint64_t offset = 0;
  };

  Task<Status> as_client(Env& env, Work work);
  Status attempt(Work work) {
    return world_.run(*client_, [this, work](Env& env) { return as_client(env, work); });
  }
  bool eventually(Work work, FailureKind kind, const std::string& what);

  Task<Status> set_policy(node::ClientParts& client);
  Task<Status> store_some(node::ClientParts& client);
  Task<Status> remove_some(node::ClientParts& client);
  Task<Status> read_all(node::ClientParts& client);
  Task<Status> scrub(node::ClientParts& client);
  Task<Status> check_healthy(node::ClientParts& client);
  Task<Status> remove_all(node::ClientParts& client);

  // `ruins_headers`: also beyond repair. A start cannot tell such a record from a torn write.
  std::vector<Flip> choose_flips(bool ruins_headers);
  void toggle(const std::vector<Flip>& flips);
  void disturb();

  Run& run_;
  World& world_;
  Dice dice_;
  ClusterPlan plan_{.partitions = 4, .reclaim_grace = seconds(20), .capacity = 256 * kMiB};
  node::AccessKeyText key_;
  Machine* client_ = nullptr;
  std::map<std::string, Id> files_;  // the hashes of those that must exist
  std::uint64_t names_ = 0, failed_reads_ = 0;
};

Task<Status> LastCopy::as_client(Env& env, Work work) {
  const auto client = std::make_unique<node::ClientParts>(env, session_options(plan_, key_), kTimeout);
  Status status = co_await client->session.connect(kTimeout);
  if (status.ok()) status = co_await std::invoke(work, this, *client);
  co_await client->session.stop();
  co_return status;
}

bool LastCopy::eventually(Work work, FailureKind kind, const std::string& what) {
  const Duration end = world_.now() + seconds(400);
  Status status = attempt(work);
  while (!status.ok() && world_.now() < end && world_.failure() == FailureKind::none) {
    world_.run_for(seconds(5));
    status = attempt(work);
  }
  return run_.expect(status.ok(), kind, status.ok() ? "" : what + ": " + status.error().to_string());
}

Task<Status> LastCopy::set_policy(node::ClientParts& client) {
  node::AttributeChange change;
  const auto replicas = static_cast<std::uint8_t>(dice_.between(1, std::min<std::size_t>(plan_.nodes, 3)));
  change.policy = node::FilePolicy{.replicas = replicas, .replicas_min = 1};
  if (plan_.nodes >= 3 && dice_.one_in(2)) change.policy->chunks.code = {2, 1};
  CO_RETURN_IF_ERROR(co_await client.names.set("/", false, change, kTimeout));
  const node::Attributes usual;
  co_return co_await node::without_response(client.names.make_directory("/files", true, usual, kTimeout));
}

Task<Status> LastCopy::store_some(node::ClientParts& client) {
  node::Storer storer(client.env, client.files, client.holders);
  for (int i = 0; i < 5; ++i) {
    ByteVector content(dice_.between(70'000, 400'000));
    dice_.fill(content);
    node::MemorySource source(content);
    node::StoreOptions options;
    options.record_timeout = kTimeout;
    const std::string path = "/files/" + std::to_string(++names_);
    CO_RETURN_IF_ERROR(co_await storer.store(path, source, options));
    files_[path] = sha256(content);
  }
  co_return Status();
}

Task<Status> LastCopy::remove_some(node::ClientParts& client) {
  for (std::size_t left = files_.size() / 2; left > 0; --left) {
    const auto file = files_.extract(std::next(files_.begin(), static_cast<long>(dice_.below(files_.size()))));
    CO_RETURN_IF_ERROR(co_await client.names.remove_tree(file.key(), kTimeout));
  }
  co_return Status();
}

Task<Status> LastCopy::read_all(node::ClientParts& client) {
  node::Fetcher fetcher(client.env, client.files, client.holders);
  Status last;
  for (const auto& [path, hash] : files_) {
    node::MemorySink sink;
    node::FetchOptions options;
    options.record_timeout = kTimeout;
    auto fetched = co_await fetcher.fetch(path, sink, options);
    run_.expect(!fetched.ok() || sha256(sink.take()) == hash, FailureKind::safety, path + " has wrong bytes");
    failed_reads_ += !fetched.ok();
    if (!fetched.ok()) last = std::move(fetched).error().with_context(path);
  }
  co_return last;
}

Task<Status> LastCopy::scrub(node::ClientParts& client) {
  net::ControlManagersRequest request;
  request.what = net::ManagerCommand::start_scrub;
  request.everywhere = true;
  co_return co_await node::without_response(client.session.ask<net::ControlManagers>(request, kTimeout));
}

Task<Status> LastCopy::check_healthy(node::ClientParts& client) {
  CO_ASSIGN_OR_RETURN(const auto summary, co_await node::read_cluster_summary(client.session, kTimeout));
  co_return summary.healthy() ? Status() : Error(Code::failed, summary.problem());
}

Task<Status> LastCopy::remove_all(node::ClientParts& client) {
  const auto removed = co_await client.names.remove_tree("/files", kTimeout);
  if (!removed.ok() && !removed.is(Code::not_found)) co_return removed.error();
  CO_ASSIGN_OR_RETURN(const auto summary, co_await node::read_cluster_summary(client.session, kTimeout));
  for (const auto& each : summary.nodes)
    if (each.chunks > 0) co_return Error(Code::failed, "a node has " + std::to_string(each.chunks) + " chunks");
  co_return Status();
}

std::vector<LastCopy::Flip> LastCopy::choose_flips(bool ruins_headers) {
  std::vector<Flip> flips;
  for (std::size_t number = 1; number <= plan_.nodes; ++number) {
    const auto listed = world_.machine(number).drive().files().list("data/chunks");
    for (const DirectoryEntry& file : *listed) {
      if (!file.name.starts_with("segment-") || file.size < kKiB) continue;
      const std::string path = "data/chunks/" + file.name;
      for (std::uint64_t at = 0; at < file.size; at += 200'000) flips.push_back({number, path, dice_.below(file.size)});
      if (ruins_headers) flips.insert(flips.end(), {{number, path, 90}, {number, path, 91}});
    }
  }
  return flips;
}

void LastCopy::toggle(const std::vector<Flip>& flips) {
  // The segment may have been reclaimed since.
  for (const Flip& flip : flips) (void)world_.machine(flip.machine).drive().flip_bit(flip.path, flip.offset, 0).ok();
}

void LastCopy::disturb() {
  const bool restarts = !dice_.one_in(3);
  const std::vector<Flip> flips = dice_.one_in(3) ? choose_flips(!restarts) : std::vector<Flip>();
  toggle(flips);
  for (std::size_t number = 1; number <= plan_.nodes && flips.empty(); ++number) {
    const std::uint64_t count = dice_.one_in(4) ? dice_.between(1, 300) : UINT64_MAX;
    world_.machine(number).drive().fail({.op = DiskOp::read, .path = "chunks/segment-", .count = count});
  }
  const Work works[] = {&LastCopy::read_all, &LastCopy::scrub, &LastCopy::remove_some, &LastCopy::store_some};
  for (std::uint64_t steps = dice_.between(2, 5); steps > 0; --steps) {
    if (restarts && dice_.one_in(3)) {
      Machine& machine = world_.machine(dice_.between(1, plan_.nodes));
      dice_.one_in(2) ? machine.kill() : machine.power_cut();
      machine.start();
    } else {
      (void)attempt(works[dice_.below(std::size(works))]).ok();
    }
    world_.run_for(dice_.between(Duration(0), dice_.one_in(4) ? seconds(50) : seconds(2)));
  }
  toggle(flips);
  for (std::size_t number = 1; number <= plan_.nodes; ++number) world_.machine(number).drive().clear_faults();
}

void LastCopy::run() {
  plan_.nodes = std::array<std::size_t, 4>{5, 1, 2, 3}[run_.seed() % 4];
  plan_.encrypted = encrypts_nodes(world_);
  const KilledAtEnd killed(world_);
  key_ = start_cluster(world_, plan_);
  if (world_.failure() != FailureKind::none) return;
  for (std::size_t number = 1; number <= plan_.nodes; ++number) world_.machine(number).drive().options().cached = 0;
  client_ = &world_.add_machine();
  if (!eventually(&LastCopy::set_policy, FailureKind::liveness, "setting the policy")) return;
  for (int round = 0; round < 3; ++round) {
    if (!eventually(&LastCopy::store_some, FailureKind::liveness, "storing")) return;
    disturb();
  }
  run_.measure("failed reads", failed_reads_);
  if (!eventually(&LastCopy::read_all, FailureKind::safety, "an intact file is not readable")) return;
  if (!eventually(&LastCopy::check_healthy, FailureKind::liveness, "the cluster does not heal")) return;
  // Damage that stays must not keep the space of deleted files.
  toggle(choose_flips(true));
  (void)attempt(&LastCopy::read_all).ok();
  eventually(&LastCopy::remove_all, FailureKind::liveness, "space does not return");
}

void last_copy(Run& run) { LastCopy(run).run(); }

const Registration last_copy_registration("last-copy", "read errors and wrong bytes that pass destroy no copy",
                                          last_copy);

}  // namespace

}  // namespace vnetfs::sim

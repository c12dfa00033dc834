// Three zones of one to four nodes of unequal size, through joins and drains. Whenever the cluster is healthy, no
// partition and no chunk has a majority in one zone. Then a zone dies under load, and no operation fails.
#include <algorithm>
#include <array>

#include "net/messages/read_records.h"
#include "node/model/schema/chunk_record.h"
#include "node/model/schema/keys.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"
#include "tools/remote/cluster_state.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kZoneCount = 3, kZoneNodesMax = 4, kZoneChanges = 2;
constexpr std::size_t kZoneFiles = 12, kZoneChunkedBytes = 70'000;
constexpr Duration kZoneTimeout = seconds(30);

struct ZonedCluster {
  ClusterPlan plan;
  node::AccessKeyText key;
  std::string token;
  std::array<std::vector<std::size_t>, kZoneCount> active;  // the machines in each zone
  std::size_t drained = 0;                                  // the machine to drain next
  remote::ClusterState state;                               // as last read
  std::vector<ByteVector> files;
  bool under_load = false;
};

// Runs a client that is connected.
using ZoneTask = Task<Status> (*)(remote::Remote&, ZonedCluster&);
Task<void> zone_client(Env& env, ZonedCluster* cluster, ZoneTask task, std::optional<Status>* outcome) {
  node::ClientParts parts(env, session_options(cluster->plan, cluster->key), kZoneTimeout);
  remote::Remote remote(parts, kZoneTimeout);
  Status status = co_await parts.session.connect(kZoneTimeout);
  if (status.ok()) status = co_await task(remote, *cluster);
  co_await parts.session.stop();
  outcome->emplace(std::move(status));
}

Task<Result<std::string>> read_zone_secret(Env& env, std::string path) {
  CO_ASSIGN_OR_RETURN(ByteVector bytes, co_await read_file(env.disk(), std::move(path), 64 * kKiB));
  co_return std::string(as_text(bytes));
}

Task<Status> create_zone_token(remote::Remote& at, ZonedCluster& cluster) {
  net::CreateTokenRequest request;
  request.uses = 100;
  CO_ASSIGN_OR_RETURN(auto made, co_await at.session.ask<net::CreateToken>(request, kZoneTimeout));
  cluster.token = made.token;
  co_return Status();
}

Task<Status> drain_in_zone(remote::Remote& at, ZonedCluster& cluster) {
  net::SetMembershipStateRequest request;
  request.state = net::MembershipState::draining;
  for (const net::Member& member : cluster.state.members.members)
    if (member.address.host == "m" + std::to_string(cluster.drained)) request.ids.assign(1, member.id);
  while (true) {
    auto decided = co_await at.session.ask<net::SetMembershipState>(request, kZoneTimeout);
    if (decided.ok()) co_return Status();
    if (!decided.is(Code::busy)) co_return decided.error();
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, seconds(1)));
  }
}

Task<Status> fetch_zone_file(remote::Remote& at, ZonedCluster& cluster, std::size_t number) {
  node::Fetcher fetcher(at.env, at.files, at.holders);
  node::MemorySink sink;
  node::FetchOptions options;
  auto fetched = co_await fetcher.fetch("/" + std::to_string(number) + "/file", sink, options);
  if (!fetched.ok()) co_return std::move(fetched).error().with_context("fetch");
  if (sink.take() != cluster.files[number]) co_return Error(Code::damaged, "wrong content");
  co_return Status();
}

// Small and chunked files alternate, each in a new directory. Also fetches earlier ones.
Task<Status> use_zone_files(remote::Remote& at, ZonedCluster& cluster) {
  node::Storer storer(at.env, at.files, at.holders);
  while (cluster.under_load || cluster.files.size() < kZoneFiles) {
    const std::string directory = "/" + std::to_string(cluster.files.size());
    node::Attributes attributes;
    attributes.mode = 0755;
    auto made = co_await at.names.make_directory(directory, false, attributes, kZoneTimeout);
    if (!made.ok()) co_return std::move(made).error().with_context("mkdir");
    ByteVector content(cluster.files.size() % 2 == 0 ? kZoneChunkedBytes : 100);
    at.env.random().fill(content);
    node::MemorySource source(content);
    node::StoreOptions options;
    auto stored = co_await storer.store(directory + "/file", source, options);
    if (!stored.ok()) co_return std::move(stored).error().with_context("store");
    cluster.files.push_back(content);
    CO_RETURN_IF_ERROR(co_await fetch_zone_file(at, cluster, at.env.random().below(cluster.files.size())));
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, milliseconds(100)));
  }
  for (std::size_t number = 0; number < cluster.files.size(); ++number)
    CO_RETURN_IF_ERROR(co_await fetch_zone_file(at, cluster, number));
  co_return Status();
}

Status check_spread(const ZonedCluster& cluster, const std::vector<NodeId>& nodes, const std::string& what) {
  std::set<std::string> zones;
  for (const net::Member& member : cluster.state.members.members)
    if (member.state == net::MembershipState::active && std::ranges::count(nodes, member.id) > 0)
      zones.insert(member.location.zone);
  if (nodes.size() == kZoneCount && zones.size() == kZoneCount) return Status();
  return Error(Code::damaged, what + " has " + std::to_string(nodes.size()) + " copies in " +
                                  std::to_string(zones.size()) + " zones, though the cluster is healthy");
}

// `busy` if the leader has changed.
Task<Status> check_zones_of(remote::Remote& at, const ZonedCluster& cluster, net::PartitionReport partition) {
  std::vector<NodeId> voters;
  for (const net::PartitionReplica& replica : partition.members)
    if (replica.voter) voters.push_back(replica.node);
  CO_RETURN_IF_ERROR(check_spread(cluster, voters, "partition " + std::to_string(partition.id)));
  net::ReadRecordsRequest request;
  request.partition = partition.id;
  net::Target leader = at.session.target(partition.leader);
  net::CallOptions options(kZoneTimeout);
  auto reply = co_await at.session.peers().call<net::ReadRecords>(leader, request, options);
  if (!reply.ok()) co_return Code::busy;
  for (const net::ReadRecord& record : reply->response.records) {
    const auto chunk = node::decode_record<node::ChunkRecord>(record.value);
    if (!node::name_in(record.name, node::RecordKind::header) || !chunk.ok()) continue;
    std::vector<NodeId> holders;
    for (const node::Holder& holder : chunk->holders) holders.push_back(holder.node);
    CO_RETURN_IF_ERROR(check_spread(cluster, holders, "chunk " + record.partition_key.short_hex()));
  }
  co_return Status();
}

Task<Status> read_zone_state(remote::Remote& at, ZonedCluster& cluster) {
  CO_ASSIGN_OR_RETURN(cluster.state, co_await remote::read_cluster_state(at));
  co_return Status();
}

// The node that is asked may not know the latest join or drain yet.
bool is_up_to_date(const ZonedCluster& cluster) {
  std::size_t active = 0;
  for (const auto& zone : cluster.active) active += zone.size();
  const auto& members = cluster.state.members.members;
  return std::cmp_equal(std::ranges::count(members, net::MembershipState::active, &net::Member::state), active);
}

Task<Status> check_when_healthy(remote::Remote& at, ZonedCluster& cluster) {
  Status status = Code::busy;
  while (status.is(Code::busy)) {
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, milliseconds(300)));
    CO_RETURN_IF_ERROR(co_await read_zone_state(at, cluster));
    if (!cluster.state.healthy() || !is_up_to_date(cluster)) continue;
    status = Status();
    for (const net::PartitionReport& partition : cluster.state.partitions)
      if (status.ok()) status = co_await check_zones_of(at, cluster, partition);
  }
  CO_RETURN_IF_ERROR(std::move(status));
  // The reports that showed a healthy cluster were not all made at the same moment.
  do {
    CO_RETURN_IF_ERROR(co_await read_zone_state(at, cluster));
  } while (!cluster.state.healthy());
  co_return Status();
}

class ZonesScenario {
 public:
  explicit ZonesScenario(Run& run)
      : run_(run), world_(run.make_world(WorldOptions())), dice_(world_.dice("zones")), killed_(world_) {
    cluster_.plan.topology = run.seed() % 2 == 0 ? dht::Topology::ring : dht::Topology::all_to_all;
  }

  void play() {
    if (!join(0)) return;
    cluster_.key = *node::AccessKeyText::parse(*world_.run(world_.machine(1), read_zone_secret, "data/root.key"));
    if (!perform(create_zone_token)) return;
    for (std::size_t zone = 0; zone < kZoneCount; ++zone)
      for (const std::size_t size = dice_.between(1, kZoneNodesMax); cluster_.active[zone].size() < size;)
        if (!join(zone)) return;
    if (!perform(use_zone_files) || !perform(check_when_healthy)) return;
    for (std::size_t change = 0; change < kZoneChanges; ++change)
      if (!join_or_drain(dice_.below(kZoneCount)) || !perform(check_when_healthy)) return;
    if (expect_tolerance(1) && lose_zone(dice_.below(kZoneCount)) && perform(read_zone_state)) expect_tolerance(0);
  }

 private:
  bool join(std::size_t zone) {
    Machine& machine = world_.add_machine();
    node::NodeOptions options;
    options.data = "data";
    options.listen = Address{"0.0.0.0", cluster_.plan.port};
    options.advertise = Address{machine.name(), cluster_.plan.port};
    options.topology = cluster_.plan.topology;
    options.transport = cluster_.plan.transport;
    options.partitions = cluster_.plan.partitions;
    options.capacity = dice_.between(1, 10) * kGiB;
    options.location.zone = "zone" + std::to_string(zone);
    options.create = cluster_.token.empty();
    options.join = cluster_.token;
    machine.start([options](Env& env) { return std::make_unique<FullNode>(env, options, nullptr); });
    cluster_.active[zone].push_back(machine.number());
    cluster_.plan.contacts.insert(machine.number());
    auto ready = [&] { return is_ready(world_, machine.number()); };
    return run_.expect(world_.run_until(ready, seconds(60)), FailureKind::liveness, machine.name() + " cannot join");
  }

  bool join_or_drain(std::size_t zone) {
    std::vector<std::size_t>& active = cluster_.active[zone];
    if (active.size() == 1 || (active.size() < kZoneNodesMax && dice_.one_in(2))) return join(zone);
    const auto chosen = active.begin() + static_cast<std::ptrdiff_t>(dice_.below(active.size()));
    cluster_.drained = *chosen;
    active.erase(chosen);
    return perform(drain_in_zone);
  }

  bool lose_zone(std::size_t zone) {
    cluster_.under_load = true;
    begin(use_zone_files);
    world_.run_for(milliseconds(dice_.between(500, 1500)));
    for (std::size_t number : cluster_.active[zone]) world_.machine(number).power_cut();
    const std::size_t enough = cluster_.files.size() + 2 * kZoneFiles;
    world_.run_until([&] { return outcome_ || cluster_.files.size() >= enough; }, seconds(120));
    cluster_.under_load = false;
    return finish() && run_.expect(cluster_.files.size() >= enough, FailureKind::liveness, "too few files were stored");
  }

  bool expect_tolerance(std::uint8_t failures) {
    const net::FailureTolerance tolerates = cluster_.state.tolerates();
    return run_.expect(tolerates.nodes == failures && tolerates.zones == failures, FailureKind::safety,
                       "the cluster claims that " + std::to_string(tolerates.nodes) + " nodes or " +
                           std::to_string(tolerates.zones) + " zones may fail, not " + std::to_string(failures));
  }

  void begin(ZoneTask task) {
    outcome_.reset();
    world_.add_machine("client" + std::to_string(world_.machines()))
        .start(program(zone_client, &cluster_, task, &outcome_));
  }
  bool finish() {
    const bool ended = world_.run_until([this] { return outcome_.has_value(); }, seconds(180));
    if (!run_.expect(ended, FailureKind::liveness, "a client waits in vain: " + cluster_.state.problem())) return false;
    return outcome_->ok() || run_.expect(false, FailureKind::safety, outcome_->error().to_string());
  }
  bool perform(ZoneTask task) {
    begin(task);
    return finish();
  }

  Run& run_;
  World& world_;
  Dice dice_;
  ZonedCluster cluster_;
  std::optional<Status> outcome_;  // of the latest client
  KilledAtEnd killed_;
};

void zones_scenario(Run& run) { ZonesScenario(run).play(); }

const Registration zones_registration("zones", "metadata and chunks are spread over zones, and survive the loss of one",
                                      zones_scenario);

}  // namespace

}  // namespace vnetfs::sim

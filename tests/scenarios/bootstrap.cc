// Nodes with the same secret and peers start in any order, among crashes, partitions and lost disks. Their disks never
// belong to two clusters.
#include <algorithm>
#include <map>

#include "tests/scenarios/full_node.h"
#include "tests/sim/fabric.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::uint32_t kBootstrapPartitions = 2;
constexpr Duration kFormedWithin = seconds(120), kStuckAfter = seconds(15), kInspectWithin = seconds(5);

// Succeeds if the node's own root key is accepted, and these many members have replicated all partitions.
Task<Status> inspect_cluster(node::Session& session, std::size_t members) {
  CO_RETURN_IF_ERROR(co_await session.connect(kInspectWithin));
  std::set<NodeId> alive;
  for (const dht::Member& member : session.members().members) {
    if (!dht::is_member(member.state)) continue;
    if (member.health != dht::Health::alive) co_return Error(Code::busy, member.name() + " is not alive");
    alive.insert(member.id);
  }
  if (alive.size() != members) co_return Error(Code::busy, "there are " + std::to_string(alive.size()) + " members");
  CO_ASSIGN_OR_RETURN(const net::StatusReport report,
                      co_await session.report(net::status::kPartitions, kInspectWithin));
  auto votes = [&alive](const net::PartitionReplica& it) { return it.voter && alive.contains(it.node); };
  auto whole = [&votes](const auto& it) { return it.lag == 0 && std::ranges::count_if(it.members, votes) == 3; };
  if (std::ranges::count_if(report.partitions, whole) != kBootstrapPartitions)
    co_return Error(Code::busy, "partitions lack replicas");
  co_return Status();
}

Task<Status> inspect_through(Env& env, node::Node* node, std::size_t members) {
  node::SessionOptions options;
  options.addresses.push_back(node->address());
  options.transport = net::Transport::plain;
  CO_ASSIGN_OR_RETURN(const std::string key, co_await node->read_credential("root.key"));
  CO_ASSIGN_OR_RETURN(options.key, node::AccessKeyText::parse(key));
  node::Session session(env, options);
  const Status inspected = co_await inspect_cluster(session, members);
  co_await session.stop();
  co_return inspected;
}

class UnattendedCluster {
 public:
  explicit UnattendedCluster(Run& run) : run_(run), world_(run.world()), dice_(world_.dice("bootstrap")) {
    listed_ = dice_.one_in(4) ? 4 : 3;
    for (std::size_t i = 0; i < listed_; ++i) world_.add_machine();
    world_.every(milliseconds(10), [this] { observe(); });
  }

  bool form() {
    const bool loses_disks = dice_.one_in(2);
    if (!loses_disks && dice_.one_in(4)) create_by_hand();
    for (std::uint64_t steps = dice_.between(4, 24); steps > 0; --steps) {
      disturb(loses_disks);
      // Most of the protocol happens within moments after a node gets a cluster.
      auto changed = [this, before = disks_] { return disks_ != before; };
      world_.run_until(changed, dice_.between(Duration(0), milliseconds(600)));
      world_.run_for(dice_.between(Duration(0), milliseconds(30)));
    }
    start_all();
    // A cluster that lost a disk before it had three replicas may lack a majority. It must not be replaced unasked.
    if (lost_disks_ > 0 && !settle(kStuckAfter).ok() && !disks_.empty()) {
      run_.measure("emptied by the administrator", 1);
      for (std::size_t number = 1; number <= listed_; ++number) lose_disk(number);
      start_all();
    }
    return expect_settled("no cluster has formed");
  }

  void change() {
    const ClusterId cluster = disks_.begin()->second;
    const std::uint64_t choice = dice_.below(4);
    if (choice == 0) return lose_all_but(any());
    if (choice == 1) {
      world_.add_machine();
      if (dice_.one_in(2)) ++listed_;  // only in its own list
    } else if (choice == 2) {
      lose_disk(dice_.one_in(2) ? 1 : any());
    } else {
      for (std::size_t number = 1; number <= listed_; ++number) world_.machine(number).power_cut();
    }
    start_all();
    if (expect_settled("the cluster has not recovered"))
      run_.expect(disks_.begin()->second == cluster, FailureKind::safety, "the cluster was replaced");
  }

 private:
  std::size_t any() { return 1 + dice_.below(world_.machines()); }
  node::Node* node_at(std::size_t number) { return world_.machine(number).as<FullNode>().node(); }

  void start(std::size_t number, bool by_hand = false) {
    Machine& machine = world_.machine(number);
    if (machine.running()) return;
    node::NodeOptions options;
    options.data = "data";
    options.advertise = Address{dice_.one_in(2) ? machine.name() : machine.host(), node::kDefaultPort};
    options.location = {.machine = machine.name(), .disk = "disk"};
    options.transport = net::Transport::plain;
    options.partitions = kBootstrapPartitions;
    options.capacity = kGiB;
    options.create = by_hand;
    // Each node has the list in another order.
    for (std::size_t i = 0; i < listed_ && !by_hand; ++i)
      options.peers.list += "m" + std::to_string(1 + (number + i) % listed_) + ",";
    if (!by_hand) options.peers.secret = *node::parse_peers_secret(std::string(32, 's'));
    machine.keep_running(milliseconds(300));
    machine.start([options](Env& env) { return std::make_unique<FullNode>(env, options, EnvWrap()); });
  }

  void start_all() {
    world_.network().heal_all();
    for (std::size_t number = 1; number <= world_.machines(); ++number) start(number);
  }

  void create_by_hand() {
    const std::size_t number = any();
    start(number, true);
    world_.run_until([this] { return !disks_.empty(); }, kFormedWithin);
    world_.machine(number).kill();
  }

  void lose_disk(std::size_t number) {
    observe();
    world_.machine(number).lose_disk();
    disks_.erase(number);
    ++lost_disks_;
  }

  void disturb(bool loses_disks) {
    Machine &one = world_.machine(dice_.one_in(3) ? 1 : any()), &other = world_.machine(any());
    const std::uint64_t choice = dice_.below(10);
    if (choice == 0) one.kill();
    if (choice == 1) one.power_cut();
    if (choice == 2 && loses_disks) lose_disk(one.number());
    if (choice == 3 && &one != &other) world_.network().cut(one, other);
    if (choice == 4 && &one != &other) world_.network().clog(one, other);
    if (choice == 5) start_all();
    if (dice_.one_in(2)) start(one.number());
    start(other.number());
  }

  void lose_all_but(std::size_t survivor) {
    world_.machine(survivor).kill();
    for (std::size_t number = 1; number <= listed_; ++number)
      if (number != survivor) lose_disk(number);
    for (std::size_t number = 1; number <= listed_; ++number)
      if (number != survivor) start(number);
    world_.run_for(seconds(2));
    start(survivor);
    world_.run_for(seconds(3));
  }

  void observe() {
    for (std::size_t number = 1; number <= world_.machines(); ++number)
      if (is_ready(world_, number)) disks_[number] = node_at(number)->cluster();
    for (const auto& [number, cluster] : disks_)
      if (cluster != disks_.begin()->second)
        return world_.violation(FailureKind::safety, "m" + std::to_string(number) + " belongs to another cluster");
  }

  Status settle(Duration within) {
    Status settled = Error(Code::busy, "a node is waiting");
    for (const Duration end = world_.now() + within; !settled.ok() && world_.now() < end;) {
      world_.run_for(seconds(1));
      if (world_.failure() != FailureKind::none) break;
      bool all = true;
      for (std::size_t number = 1; number <= world_.machines(); ++number) all = all && takes_part(world_, number);
      const std::size_t number = any();
      if (all) settled = world_.run(world_.machine(number), inspect_through, node_at(number), world_.machines());
    }
    return settled;
  }

  bool expect_settled(const std::string& otherwise) {
    const Status settled = settle(kFormedWithin);
    return settled.ok() || run_.expect(false, FailureKind::liveness, otherwise + ": " + settled.error().to_string());
  }

  Run& run_;
  World& world_;
  Dice dice_;
  std::size_t listed_ = 0, lost_disks_ = 0;
  std::map<std::size_t, ClusterId> disks_;  // by machine, also while it is down
};

void unattended_bootstrap(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.1;
  run.make_world(options);
  UnattendedCluster cluster(run);
  if (cluster.form()) cluster.change();
}

const Registration unattended("bootstrap", "nodes with the same secret and peers form exactly one cluster",
                              unattended_bootstrap);

}  // namespace

}  // namespace vnetfs::sim

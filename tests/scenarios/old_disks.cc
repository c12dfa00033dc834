// Disks that were restored to an earlier state, and disks that were copied. Complete nodes lose power, are killed,
// paused and disconnected. From time to time, while every partition has all its voters, a node's disk is restored from
// a backup, or a second process is started from a copy. Acknowledged records must survive, reads must be linearizable,
// and the original nodes must keep running.
//
// In the end all disks are restored to different moments. No partition may lose its majority for good: after the nodes
// were started with --accept-old-data, all replicas must agree again. Then one node misses that all others change their
// addresses.
#include <algorithm>
#include <deque>

#include "dht/cluster/node_state.h"
#include "dht/records_client/records_client.h"
#include "dht/records_client/remote_partition_client.h"
#include "net/memory_credentials.h"
#include "net/secure_handshaker.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/records_workload.h"
#include "tests/sim/process.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kTimeout = seconds(15);
constexpr std::size_t kBackupsKept = 3;

// Accesses records like a member of the cluster that has no replicas.
class RecordsProgram final : public Program {
 public:
  RecordsProgram(Env& env, const ClusterPlan& plan, const dht::NodeState& member, RecordsWorkload& workload)
      : workload_(workload),
        credentials_(member.cluster, member.keys.front().secret),
        handshaker_(env.random(), local_end(env), credentials_, net::PresentedCredential()),
        net_context_(env, dispatcher_),
        peers_(net_context_, handshaker_),
        table_(plan.partitions),
        port_(
            env, peers_, table_, [](const NodeId&) { return std::optional<Address>(); },
            [nodes = plan.nodes] { return all_nodes(nodes); }),
        client_(env, port_),
        env_(env),
        ending_(env.loop()),
        tasks_(env.loop()) {}

  Task<void> run() override {
    for (int i = 0; i < 2; ++i) tasks_.spawn(workload_.client(env_, client_));
    tasks_.spawn(workload_.transfer_client(env_, client_));
    co_await ending_.wait();
    co_await tasks_.stop();
    co_await finish();
  }
  Task<void> stop() override {
    ending_.wake();
    co_return;
  }
  dht::RecordsClient& records() { return client_; }
  Task<void> finish() {
    co_await client_.stop();
    co_await peers_.stop();
  }

 private:
  static net::LocalEndpoint local_end(Env& env) {
    net::LocalEndpoint local;
    local.identity = net::Identity::generate(env.random());
    local.transport = net::Transport::plain;
    return local;
  }
  static std::vector<net::Target> all_nodes(std::size_t nodes) {
    std::vector<net::Target> targets;
    for (std::size_t number = 1; number <= nodes; ++number)
      targets.emplace_back(Address{"m" + std::to_string(number), 7400});
    return targets;
  }

  RecordsWorkload& workload_;
  net::MemoryCredentials credentials_;
  net::SecureHandshaker handshaker_;
  net::Dispatcher dispatcher_;
  net::NetworkContext net_context_;
  net::Peers peers_;
  dht::PartitionTable table_;
  dht::RemotePartitionClient port_;
  dht::RecordsClient client_;
  Env& env_;
  WaitPoint ending_;
  TaskGroup tasks_;
};

struct PartitionCount {
  std::size_t complete = 0;
  bool done = false;
};

Task<void> count_partitions(Env& env, ClusterPlan plan, node::AccessKeyText key,
                            std::shared_ptr<PartitionCount> count) {
  FullClient end(env, plan, key);
  Status connected = co_await end.session.connect(kTimeout);
  if (connected.ok()) {
    // The metric and the leaders learn of a damaged replica up to a second later than its node.
    auto reports = co_await end.session.report(net::status::kPartitions | net::status::kOldDisks, kTimeout);
    if (reports.ok() && reports->damaged.empty() && reports->waiting.empty())
      for (const net::PartitionReport& report : reports->partitions)
        if (std::ranges::count_if(report.members, &net::PartitionReplica::voter) >= 3) ++count->complete;
  }
  co_await end.session.stop();
  count->done = true;
}

class OldDisks {
 public:
  OldDisks(Run& run, World& world) : run_(run), world_(world), dice_(world.dice("old-disks")) {}

  void go() {
    plan_.nodes = dice_.between(3, 4);
    plan_.partitions = 4;
    key_ = start_cluster(world_, plan_);
    if (world_.failure() != FailureKind::none || !recovers("the start")) return;
    start_alone();
    if (!recovers("one node was alone")) return;
    backups_.resize(plan_.nodes + 1);
    auto identity = world_.machine(1).drive().peek("data/identity");
    member_.emplace(*dht::decode_state(*identity));
    RecordsPlan records;
    records.timeout = seconds(8);
    records.pause_max = milliseconds(300);
    RecordsWorkload workload(world_, records), later(world_, records);
    std::optional<Status> audited;
    KilledAtEnd killed(world_);
    start_record_clients(workload);
    for (int round = 0; round < 3 && world_.failure() == FailureKind::none; ++round) {
      inject_fault();
      if (!recovers("faults")) return;
      back_up_some();
      world_.run_for(dice_.between(Duration(0), seconds(4)));
      if (dice_.one_in(3)) {
        copy_one();
      } else {
        restore_one();
      }
      if (!recovers(last_)) return;
    }
    for (const char* name : {"client1", "client2"}) world_.find_machine(name)->kill();
    read_everything(workload, audited);
    workload.check();
    run_.expect(workload.done > 50 && workload.transfers > 5, FailureKind::liveness, "too few operations were done");
    run_.measure("commits", workload.done);
    restore_all(later);
    if (world_.failure() == FailureKind::none) move_others();
  }

 private:
  void start_record_clients(RecordsWorkload& workload) {
    for (const char* name : {"client1", "client2"}) {
      Machine* known = world_.find_machine(name);
      Machine& machine = known ? *known : world_.add_machine(name);
      machine.start([this, &workload](Env& env) -> std::unique_ptr<Program> {
        return std::make_unique<RecordsProgram>(env, plan_, *member_, workload);
      });
    }
  }

  bool is_undamaged(std::size_t number) {
    Machine& machine = world_.machine(number);
    if (!machine.running() || !is_ready(world_, number)) return false;
    return machine.process()->metrics().gauge("vortex_raft_groups_damaged", "").value() == 0;
  }

  // Waits until every partition has three voters and no replica is damaged.
  bool recovers(const std::string& after) {
    const Duration end = world_.now() + seconds(120);
    bool recovered = false;
    while (!recovered && world_.now() < end && world_.failure() == FailureKind::none) {
      world_.run_for(seconds(2));
      bool all = true;
      for (std::size_t number = 1; number <= plan_.nodes; ++number) all = all && is_undamaged(number);
      recovered = all && complete() == plan_.partitions;
    }
    return run_.expect(recovered, FailureKind::liveness, "the partitions did not recover after " + after);
  }

  std::size_t complete() {
    auto count = std::make_shared<PartitionCount>();
    Machine* machine = world_.find_machine("auditor");
    if (!machine) machine = &world_.add_machine("auditor");
    machine->kill();
    machine->start(program(count_partitions, plan_, key_, count));
    world_.run_until([count] { return count->done; }, seconds(60));
    return count->complete;
  }

  Machine& any_node() { return world_.machine(dice_.between(std::size_t(1), plan_.nodes)); }

  // A node that cannot confirm its start does no background work. If it did, it would verify its few chunks at once.
  void start_alone() {
    for (std::size_t number = 1; number <= plan_.nodes; ++number) {
      world_.machine(number).keep_running(std::chrono::hours(10));
      world_.machine(number).power_cut();
    }
    Machine& alone = any_node();
    Backup drive = alone.drive().back_up();
    std::erase_if(drive.files, [](const auto& file) { return file.first == "data/scrub"; });
    alone.drive().restore(drive);
    alone.start();
    world_.run_for(seconds(10));
    run_.expect(is_ready(world_, alone.number()) && !alone.drive().peek("data/scrub").ok(), FailureKind::safety,
                "a node works before its start is confirmed");
    for (std::size_t number = 1; number <= plan_.nodes; ++number) {
      world_.machine(number).keep_running(milliseconds(300));
      if (number != alone.number()) world_.machine(number).start();
    }
  }

  // Ordinary faults, which must not be mistaken for a restored disk.
  void inject_fault() {
    Machine& machine = any_node();
    Fault fault;
    fault.machine = machine.name();
    fault.lasts = dice_.between(milliseconds(100), seconds(4));
    const char* const kActions[] = {"kill", "power-cut", "pause", "partition"};
    fault.action = kActions[dice_.below(4)];
    if (fault.action == "partition") fault.group.push_back(machine.name());
    if (dice_.one_in(3)) {
      cut_all_power();
    } else {
      Status applied = apply(world_, fault);
      CHECK_MSG(applied.ok(), applied.error().to_string());
      world_.run_for(fault.lasts + milliseconds(500));
    }
    recover(world_);
  }

  void cut_all_power() {
    for (std::size_t number = 1; number <= plan_.nodes; ++number) world_.machine(number).power_cut();
    world_.run_for(seconds(1));
    for (std::size_t number = 1; number <= plan_.nodes; ++number) {
      if (!world_.machine(number).running()) world_.machine(number).start();
      if (dice_.one_in(2)) world_.run_for(dice_.between(Duration(0), seconds(3)));
    }
    world_.run_for(seconds(5));
    for (std::size_t number = 1; number <= plan_.nodes; ++number)
      run_.expect(world_.machine(number).process()->metrics().gauge("vortex_raft_groups_damaged", "").value() == 0,
                  FailureKind::liveness, "a disk was mistaken for a restored one after a power cut of all nodes");
  }

  // Backs up running nodes, like a snapshot of a virtual machine, and sometimes a node that was stopped for it.
  void back_up_some() {
    for (std::size_t number = 1; number <= plan_.nodes; ++number) {
      if (!dice_.one_in(2) && !backups_[number].empty()) continue;
      Machine& machine = world_.machine(number);
      const bool stopped = dice_.one_in(4);
      if (stopped) machine.kill();
      backups_[number].push_back(machine.drive().back_up());
      if (backups_[number].size() > kBackupsKept) backups_[number].pop_front();
      if (stopped) machine.start();
      if (stopped && !recovers("a backup")) return;
    }
  }

  const Backup& any_backup(std::size_t number) {
    const std::deque<Backup>& all = backups_[number];
    return all[dice_.below(all.size())];
  }

  // The metadata may be on a different disk than the other data, so each may be restored alone.
  void restore_one() {
    Machine& machine = any_node();
    const std::size_t number = machine.number();
    // Another node misses the writes in the meantime, and returns at about the time at which the restored one starts.
    Machine& away = world_.machine(number % plan_.nodes + 1);
    const bool one_away = dice_.one_in(2);
    if (one_away) {
      away.keep_running(std::chrono::hours(10));
      away.kill();
      world_.run_for(dice_.between(seconds(1), seconds(6)));
    }
    machine.power_cut();
    Backup drive = machine.drive().back_up();
    const Backup& old = any_backup(number);
    const std::size_t what = dice_.below(4);  // 0, 1: everything; 2: the metadata alone; 3: all but the metadata
    auto is_restored = [what](const std::string& path) {
      return what < 2 || path.starts_with("data/meta/") == (what == 2);
    };
    std::erase_if(drive.files, [&](const auto& file) { return is_restored(file.first); });
    for (const auto& [path, file] : old.files)
      if (is_restored(path)) drive.files[path] = file;
    machine.drive().restore(drive);
    last_ = "a disk was restored, " + std::to_string(what);
    const bool sooner = dice_.one_in(2);
    away.keep_running(milliseconds(300));
    if (one_away && sooner) away.start();
    machine.start();
    if (dice_.one_in(3)) {
      world_.run_for(dice_.between(Duration(0), seconds(3)));
      machine.restart();
    }
    if (one_away && !sooner) {
      world_.run_for(dice_.between(Duration(0), seconds(5)));
      away.start();
    }
    run_.measure("disks restored", 1);
  }

  void copy_one() {
    std::vector<std::uint64_t> processes;
    for (std::size_t number = 1; number <= plan_.nodes; ++number)
      processes.push_back(world_.machine(number).processes());
    std::vector<Machine*> copies;
    const bool all = dice_.one_in(3);
    const std::size_t one = dice_.between(std::size_t(1), plan_.nodes);
    for (std::size_t number = 1; number <= plan_.nodes; ++number) {
      if (!all && number != one) continue;
      const bool fresh = dice_.one_in(2);
      copies.push_back(
          &start_copy(world_, plan_, fresh ? world_.machine(number).drive().back_up() : any_backup(number)));
    }
    last_ = "a node was copied";
    world_.run_for(seconds(10));
    for (Machine* copy : copies) {
      run_.expect(!is_ready(world_, copy->number()), FailureKind::safety, "a copy of a running node takes part");
      copy->keep_running(std::chrono::hours(10));
      copy->kill();
    }
    for (std::size_t number = 1; number <= plan_.nodes; ++number)
      run_.expect(world_.machine(number).processes() == processes[number - 1], FailureKind::safety,
                  "a node stopped because its disk was copied");
    run_.measure("nodes copied", copies.size());
  }

  void read_everything(RecordsWorkload& workload, std::optional<Status>& audited) {
    auto audit = [](Env& env, OldDisks* all, RecordsWorkload* what, std::optional<Status>* into) -> Task<void> {
      RecordsProgram reader(env, all->plan_, *all->member_, *what);
      Status status = co_await what->read_all(env, reader.records(), seconds(60));
      if (status.ok()) status = co_await what->audit(env, reader.records(), seconds(60));
      co_await reader.finish();
      into->emplace(std::move(status));
    };
    world_.find_machine("auditor")->start(program(audit, this, &workload, &audited));
    world_.run_until([&audited] { return audited.has_value(); }, seconds(120));
    run_.expect(audited && audited->ok(), FailureKind::liveness, "records cannot be read after the faults have ended");
  }

  using Contents = std::vector<ByteVector>;

  // The history of the workload ends here, so it is not checked.
  void restore_all(RecordsWorkload& workload) {
    start_record_clients(workload);
    std::vector<Backup> moments(plan_.nodes + 1);
    std::vector<std::size_t> order;
    for (std::size_t number = 1; number <= plan_.nodes; ++number)
      order.insert(order.begin() + static_cast<std::ptrdiff_t>(dice_.below(order.size() + 1)), number);
    for (std::size_t number : order) {
      // What a node knows about the logs of others is on its disk after 5 s.
      world_.run_for(dice_.between(seconds(6), seconds(12)));
      moments[number] = world_.machine(number).drive().back_up();
    }
    world_.run_for(dice_.between(Duration(0), seconds(6)));
    for (const char* name : {"client1", "client2"}) world_.find_machine(name)->kill();
    for (std::size_t number = 1; number <= plan_.nodes; ++number) {
      world_.machine(number).power_cut();
      world_.machine(number).drive().restore(moments[number]);
    }
    ClusterPlan accepting = plan_;
    accepting.accept_old_data = true;
    const bool at_once = dice_.one_in(2);
    if (!at_once) {
      for (std::size_t number = 1; number <= plan_.nodes; ++number) restart_node(world_, plan_, number);
      world_.run_for(dice_.between(seconds(3), seconds(40)));
    }
    for (std::size_t number = 1; number <= plan_.nodes; ++number) {
      restart_node(world_, accepting, number);
      if (dice_.one_in(2)) world_.run_for(dice_.between(Duration(0), seconds(5)));
    }
    if (!recovers("all disks were restored")) return;
    replicas_agree(workload);
    run_.measure("clusters restored", 1);
  }

  // Whichever nodes lead the partitions, they return the same records.
  void replicas_agree(RecordsWorkload& workload) {
    std::optional<Contents> before;
    for (std::size_t away = 0; away <= plan_.nodes && world_.failure() == FailureKind::none; ++away) {
      if (away > 0) world_.machine(away).pause();
      std::optional<Result<Contents>> found;
      auto read = [](Env& env, OldDisks* all, RecordsWorkload* what,
                     std::optional<Result<Contents>>* into) -> Task<void> {
        RecordsProgram reader(env, all->plan_, *all->member_, *what);
        auto contents = co_await what->contents(env, reader.records(), seconds(60));
        co_await reader.finish();
        into->emplace(std::move(contents));
      };
      world_.find_machine("auditor")->kill();
      world_.find_machine("auditor")->start(program(read, this, &workload, &found));
      world_.run_until([&found] { return found.has_value(); }, seconds(120));
      if (away > 0) world_.machine(away).resume();
      if (!run_.expect(found && found->ok(), FailureKind::liveness, "old records cannot be read")) return;
      if (before) run_.expect(*before == **found, FailureKind::safety, "replicas differ after old data was accepted");
      before = std::move(**found);
    }
  }

  // A node is away while all others get new addresses, one after the other.
  void move_others() {
    const std::size_t away = any_node().number();
    world_.machine(away).keep_running(std::chrono::hours(10));
    world_.machine(away).kill();
    world_.run_for(dice_.between(seconds(1), seconds(6)));
    ClusterPlan moved = plan_;
    moved.port = 7500;
    for (std::size_t number = 1; number <= plan_.nodes; ++number) {
      if (number == away) continue;
      restart_node(world_, moved, number);
      moved.contacts.insert(number);
      world_.run_for(dice_.between(seconds(8), seconds(12)));
    }
    restart_node(world_, plan_, away);
    plan_ = moved;
    recovers("all other nodes had changed their addresses");
  }

  Run& run_;
  World& world_;
  Dice dice_;
  ClusterPlan plan_;
  node::AccessKeyText key_;
  std::optional<dht::NodeState> member_;
  std::vector<std::deque<Backup>> backups_;  // by machine, the oldest first
  std::string last_;
};

void old_disks(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.1;
  OldDisks(run, run.make_world(options)).go();
}

const Registration old_disks_registration(
    "old-disks", "disks are restored to earlier states and copied: nothing acknowledged is lost", old_disks);

}  // namespace

}  // namespace vnetfs::sim

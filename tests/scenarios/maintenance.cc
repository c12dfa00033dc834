// Administrators run the real commands while a client stores files. They change the number of metadata replicas under
// faults. Then all try to start the maintenance of a machine at once: only one may succeed, and its machine must lead
// nothing, and must not become lost before the maintenance is stopped, even if all nodes lose power.
#include <algorithm>
#include <deque>
#include <sstream>

#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/whole_archive.h"
#include "tests/sim/scenario.h"
#include "tools/cli/output.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/cluster_state.h"

namespace vnetfs::sim {

namespace {

class MaintenanceScenario {
 public:
  explicit MaintenanceScenario(Run& run)
      : run_(run), world_(run.make_world(WorldOptions())), dice_(world_.dice("maintenance")), killed_(world_) {
    plan_.nodes = 2 * kMachines;
    plan_.partitions = 8;
    plan_.topology = dice_.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
    plan_.rereplicate_after = kLostAfter;
    for (std::size_t i = 0; i < plan_.nodes; ++i)
      plan_.locations.push_back({.machine = name_of(i % kMachines), .disk = "disk" + std::to_string(i / kMachines)});
  }

  void play() {
    key_ = start_cluster(world_, plan_);
    if (world_.failure() != FailureKind::none || !healthy_with(3)) return;
    Machine& client = world_.add_machine("client");
    client.start(program(archive_client, &world_, plan_, key_, &archive_));
    if (!change_under_faults(5) || (dice_.one_in(2) && !change_under_faults(3)) || !start_all_at_once()) return;
    if (!switch_off_and_on(client) || !stop_while_off()) return;
    world_.add_machine("reader").start(program(fetch_archive, &world_, plan_, key_, &archive_, &fetch_error_));
    world_.run_until([this] { return fetch_error_.has_value(); }, kWithin);
    run_.expect(fetch_error_ == "", FailureKind::safety, fetch_error_.value_or("fetching all files took too long"));
  }

 private:
  static constexpr std::size_t kMachines = 3;
  static constexpr Duration kLostAfter = seconds(12), kAnswerWithin = seconds(20), kWithin = seconds(240);

  struct Call {
    std::string command;  // empty: read the state
    cli::Invocation invocation;
    std::optional<Status> outcome;
  };

  static std::string name_of(std::size_t machine) { return "box" + std::to_string(machine); }

  Task<Status> execute(remote::Remote& at, const Call& call) {
    CO_RETURN_IF_ERROR(co_await at.session.connect(kAnswerWithin));
    if (call.command.empty()) {
      CO_ASSIGN_OR_RETURN(state_, co_await remote::read_cluster_state(at));
      co_return Status();
    }
    const auto commands = call.command == "cluster set" ? settings_commands() : removal_commands();
    const cli::Command& command = *std::ranges::find(commands, call.command, &cli::Command::name);
    std::ostringstream ignored;
    cli::Output out(true, ignored, ignored);
    co_return co_await remote::run_connected(command, at, call.invocation, out);
  }

  static Task<void> administrator(Env& env, MaintenanceScenario* self, Call* call) {
    node::ClientParts parts(env, session_options(self->plan_, self->key_), kAnswerWithin);
    remote::Remote at(parts, kAnswerWithin);
    Status done = co_await self->execute(at, *call);
    co_await parts.session.stop();
    call->outcome = std::move(done);
  }

  Call& begin(std::string command, std::string argument) {
    Call& call = calls_.emplace_back();
    call.command = std::move(command);
    call.invocation.arguments.push_back(std::move(argument));
    world_.add_machine("admin" + std::to_string(calls_.size())).start(program(administrator, this, &call));
    return call;
  }
  Status finish(const Call& call) {
    world_.run_until([&call] { return call.outcome.has_value(); }, kWithin);
    return call.outcome.value_or(Status(Code::timed_out));
  }
  bool expect_done(const Call& call) {
    const Status done = finish(call);
    return done.ok() || run_.expect(false, FailureKind::liveness, call.command + ": " + done.error().to_string());
  }

  bool reaches(const std::string& what, const std::function<bool()>& holds) {
    for (const Duration until = world_.now() + kWithin; world_.now() < until; world_.run_for(seconds(2))) {
      if (world_.failure() != FailureKind::none) return false;
      if (finish(begin("", "")).ok() && holds()) return true;
    }
    return run_.expect(false, FailureKind::liveness, "waited in vain for " + what + "; " + state_.problem());
  }
  bool healthy_with(std::ptrdiff_t replicas) {
    auto complete = [replicas](const net::PartitionReport& partition) {
      return std::ranges::count_if(partition.members, &net::PartitionReplica::voter) == replicas;
    };
    return reaches(std::to_string(replicas) + " voters",
                   [&] { return state_.healthy() && std::ranges::all_of(state_.partitions, complete); });
  }

  bool change_under_faults(int replicas) {
    const std::string setting = "metadata-replicas=" + std::to_string(replicas);
    const Call& first = begin("cluster set", setting);
    // The change takes a second or two, so the faults are aimed at that time.
    for (int faults = 0; faults < 3; ++faults) {
      world_.run_for(milliseconds(dice_.between(10, 700)));
      Machine& node = world_.machine(dice_.between(1, plan_.nodes));
      const bool pauses = dice_.one_in(3);
      pauses ? node.pause() : node.power_cut();
      world_.run_for(milliseconds(dice_.between(100, 3000)));
      if (pauses) node.resume();
      if (!node.running()) node.start();
    }
    if (finish(first).ok()) return healthy_with(replicas);
    return reaches("a healthy cluster", [this] { return state_.healthy(); }) &&
           expect_done(begin("cluster set", setting)) && healthy_with(replicas);
  }

  // Whether exactly the chosen machine is in maintenance, and the others lead all partitions.
  bool is_relieved() const {
    return state_.without_leader == 0 && std::ranges::all_of(state_.members.members, [this](const net::Member& node) {
             const bool leads = std::ranges::count(state_.partitions, node.id, &net::PartitionReport::leader) > 0;
             return node.location.machine == name_of(chosen_) ? node.maintenance && !leads : !node.maintenance;
           });
  }

  bool start_all_at_once() {
    std::vector<const Call*> starts;
    for (std::size_t machine = 0; machine < kMachines; ++machine)
      starts.push_back(&begin("maintenance start", name_of(machine)));
    std::size_t started = 0;
    for (std::size_t machine = 0; machine < kMachines; ++machine) {
      if (finish(*starts[machine]).is(Code::precondition_failed)) continue;
      if (!expect_done(*starts[machine])) return false;
      ++started;
      chosen_ = machine;
    }
    if (!run_.expect(started == 1, FailureKind::safety, std::to_string(started) + " machines are in maintenance"))
      return false;
    world_.run_for(seconds(3));
    // A partition is left out of a report while the other machines balance their leaderships.
    return reaches("leaders", [this] { return state_.without_leader == 0; }) &&
           run_.expect(is_relieved(), FailureKind::safety, "a machine in maintenance leads partitions");
  }

  void cut_power_of_chosen() {
    for (std::size_t i = chosen_; i < plan_.nodes; i += kMachines) world_.machine(i + 1).power_cut();
  }

  bool switch_off_and_on(Machine& client) {
    cut_power_of_chosen();
    const std::uint64_t stored = archive_.stored, repaired = state_.repair.done;
    world_.run_for(kLostAfter + seconds(6));
    client.kill();
    // The store that the power cut has hit may have left its chunk on only one of the other machines.
    if (!expect_done(begin("", "")) ||
        !run_.expect(state_.members.lost.empty(), FailureKind::safety, "a node in maintenance is lost") ||
        !run_.expect(state_.repair.done <= repaired + 1, FailureKind::safety,
                     "chunks are copied during the maintenance") ||
        !run_.expect(archive_.stored > stored, FailureKind::liveness, "no file was stored during the maintenance"))
      return false;
    cut_power_and_restart(world_, plan_);
    return reaches("the maintenance to continue", [this] { return state_.healthy() && is_relieved(); });
  }

  bool stop_while_off() {
    cut_power_of_chosen();
    return expect_done(begin("maintenance stop", name_of(chosen_))) &&
           reaches("the loss of the machine", [this] { return state_.members.lost.size() == 2; });
  }

  Run& run_;
  World& world_;
  Dice dice_;
  ClusterPlan plan_;
  node::AccessKeyText key_;
  Archive archive_;
  remote::ClusterState state_;  // as last read
  std::deque<Call> calls_;
  std::optional<std::string> fetch_error_;
  std::size_t chosen_ = 0;  // the machine in maintenance
  KilledAtEnd killed_;
};

void maintenance_scenario(Run& run) { MaintenanceScenario(run).play(); }

const Registration maintenance_registration(
    "maintenance", "the number of metadata replicas changes under faults, and machines compete for maintenance",
    maintenance_scenario);

}  // namespace

}  // namespace vnetfs::sim

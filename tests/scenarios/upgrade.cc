// Nodes change between two versions while a client stores and reads files, none of which may fail. An older or a dead
// member prevents finishing. Then finishing races with a join, a downgrade or a power cut. Afterwards the older
// version is refused, also on a disk from before.
#include "tests/next/next_level.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim::upgrade {

namespace {

using next_level::kLevel;
constexpr Duration kWithin = seconds(120), kFinishTimeout = seconds(10);

// Lives outside the world.
struct Clients {
  std::uint64_t files = 0;
  bool verify = false, verified = false;
  bool finish = false, repeat = false;
  std::optional<Result<net::FinishUpgradeResponse>> answer;

  bool finished() const { return answer && answer->ok() && (*answer)->level == kLevel; }
};

Task<Status> read_numbered(FullClient& client, std::uint64_t number) {
  node::MemorySink sink;
  const node::FetchOptions options;
  CO_RETURN_IF_ERROR(co_await client.fetcher.fetch("/" + std::to_string(number), sink, options));
  if (sink.take() != encode(number)) co_return Error(Code::damaged, "wrong content");
  co_return Status();
}

Task<Status> store_and_read(FullClient& client, Clients& clients) {
  while (!clients.verify) {
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, milliseconds(200)));
    const ByteVector content = encode(clients.files);
    node::MemorySource source(content);
    node::StoreOptions options;
    options.change = client.names.change(kWithin);
    CO_RETURN_IF_ERROR(co_await client.storer.store("/" + std::to_string(clients.files), source, options));
    CO_RETURN_IF_ERROR(co_await read_numbered(client, client.env.random().below(++clients.files)));
  }
  for (std::uint64_t number = 0; number < clients.files; ++number)
    CO_RETURN_IF_ERROR(co_await read_numbered(client, number));
  clients.verified = true;
  co_return Status();
}

Task<Status> finish_on_demand(FullClient& client, Clients& clients) {
  const net::FinishUpgradeRequest request;
  while (true) {
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, milliseconds(100)));
    if (!std::exchange(clients.finish, false) && (!clients.repeat || clients.finished())) continue;
    auto answer = co_await client.session.ask<net::FinishUpgrade>(request, kFinishTimeout);
    if (answer.is(Code::cancelled)) co_return Code::cancelled;
    clients.answer = std::move(answer);
  }
}

using Work = Task<Status> (*)(FullClient&, Clients&);

Task<void> run_client(Env& env, Run* run, ClusterPlan plan, node::AccessKeyText key, Work work, Clients* clients) {
  FullClient client(env, plan, key);
  Status status = co_await client.session.connect(kWithin);
  if (status.ok()) status = co_await work(client, *clients);
  if (!status.ok())
    run->expect(status.is(Code::cancelled), FailureKind::safety, "an operation failed: " + status.error().to_string());
  co_await client.session.stop();
}

class Upgrade {
 public:
  explicit Upgrade(Run& run) : run_(run), world_(run.world()), dice_(world_.dice("upgrade")) {
    plan_.nodes = dice_.between(3, 5);
    plan_.partitions = 4;
    plan_.encrypted = encrypts_nodes(world_);
    if (dice_.one_in(3)) plan_.topology = dht::Topology::ring;
  }

  bool start() {
    const node::AccessKeyText key = start_cluster(world_, plan_);
    for (std::size_t number = 1; number <= plan_.nodes; ++number) members_.push_back(number);
    for (Work work : {store_and_read, finish_on_demand})
      world_.add_machine().start(program(run_client, &run_, plan_, key, work, &clients_));
    joiner_ = plan_.nodes + 3;  // behind the two clients
    // Meanwhile the partitions get their replicas.
    return wait("the client does not start", [this] { return clients_.files >= 40; });
  }

  bool go_up_and_back() {
    for (std::uint64_t left = dice_.between(3, 6); left > 0; --left) {
      const std::size_t number = any_member();
      if (!install(number, !plan_.formats.contains(number))) return false;
      if (plan_.formats.size() < members_.size() && !expect_refusal("an older member")) return false;
      world_.run_for(dice_.between(milliseconds(10), seconds(2)));
    }
    return upgrade_all();
  }

  bool try_with_dead_member() {
    restored_ = any_member();
    Machine& machine = world_.machine(restored_);
    machine.power_cut();
    old_disk_ = machine.drive().back_up();
    world_.run_for(dice_.between(milliseconds(10), seconds(4)));
    return expect_refusal("a dead member") && install(restored_, true);
  }

  bool finish_in_race() {
    world_.run_for(seconds(3));
    const std::size_t victim = any_member();
    const std::uint64_t race = run_.seed() % 3;
    if (race == 0 && !start_joiner()) return false;
    clients_.finish = clients_.repeat = true;
    if (!watch([this] { return !clients_.finish; })) return false;
    if (dice_.one_in(2) && race != 0) {
      if (!watch([this] { return count("vortex_format_level_stored", kLevel) > 0; })) return false;
    } else {
      world_.run_for(std::chrono::microseconds(1 << dice_.between(6, 16)));
    }
    if (race == 0) world_.machine(joiner_).resume();
    if (race != 0) world_.machine(victim).power_cut();
    if (race != 0) start_version(victim, race == 1);
    auto joined = [&] { return race == 0 && is_ready(world_, joiner_); };
    watch([&] { return clients_.finished() || joined(); }, race == 0 ? kWithin : seconds(5));
    if (joined()) members_.push_back(joiner_);
    run_.measure("older nodes that joined first", joined());
    if (!upgrade_all() || !wait("the upgrade is not finished", [this] { return clients_.finished(); })) return false;
    if (race == 0 && members_.back() != joiner_ && !expect_refused(joiner_)) return false;
    return wait_until_used();
  }

  bool try_to_go_back() {
    Machine& machine = world_.machine(restored_);
    machine.power_cut();
    if (dice_.one_in(2)) machine.drive().restore(*old_disk_);
    start_version(restored_, false);
    return expect_refused(restored_) && install(restored_, true) && wait_until_used();
  }

  void verify() {
    clients_.verify = true;
    wait("the files cannot be read", [this] { return clients_.verified; });
    run_.measure("files", clients_.files);
  }

 private:
  std::size_t any_member() { return members_[dice_.below(members_.size())]; }

  // The running members whose gauge is at least this.
  std::size_t count(const char* gauge, double least) {
    return static_cast<std::size_t>(std::ranges::count_if(members_, [&](std::size_t number) {
      return is_ready(world_, number) && world_.machine(number).env().metrics().gauge(gauge, "").value() >= least;
    }));
  }

  bool is_safe() {
    const bool all_bound = count("vortex_format_level_stored", kLevel) == count("vortex_format_level_stored", 0);
    return run_.expect(all_bound || count("vortex_format_level", kLevel) == 0, FailureKind::safety,
                       "the level was raised while a member can go back") &&
           run_.expect(count("vortex_raft_groups_stopped", 1) == 0, FailureKind::safety, "a replica has stopped");
  }

  bool wait(const std::string& otherwise, const std::function<bool()>& done) {
    return run_.expect(world_.run_until(done, kWithin), FailureKind::liveness, otherwise);
  }

  // Checks the invariants after every event.
  bool watch(const std::function<bool()>& done, Duration limit = kWithin) {
    world_.run_until([&] { return !is_safe() || done(); }, limit);
    return world_.failure() == FailureKind::none;
  }

  bool wait_until_used() {
    return wait("the new level is not used", [this] { return count(next_level::kUsedGauge, 1) == members_.size(); }) &&
           is_safe();
  }

  void start_version(std::size_t number, bool next) {
    plan_.formats.erase(number);
    if (next) plan_.formats[number] = next_level::formats();
    restart_node(world_, plan_, number);
  }

  bool install(std::size_t number, bool next) {
    Machine& machine = world_.machine(number);
    if (!is_safe()) return false;
    if (is_ready(world_, number) && !dice_.one_in(3)) {
      machine.stop();
      if (!wait("a node does not stop", [&machine] { return !machine.running(); })) return false;
    }
    start_version(number, next);
    return wait("a node does not start", [&] { return takes_part(world_, number); });
  }

  bool upgrade_all() {
    return std::ranges::all_of(members_,
                               [this](std::size_t it) { return plan_.formats.contains(it) || install(it, true); });
  }

  bool expect_refusal(const std::string& obstacle) {
    clients_.answer.reset();
    clients_.finish = true;
    return wait("finishing gets no answer", [this] { return clients_.answer.has_value(); }) &&
           run_.expect(!clients_.finished() && count("vortex_format_level_stored", kLevel) == 0, FailureKind::safety,
                       "nodes have stored the level in spite of " + obstacle);
  }

  // Switches the machine off afterwards.
  bool expect_refused(std::size_t number) {
    const bool accepted = world_.run_until([&] { return takes_part(world_, number); }, seconds(3));
    world_.machine(number).power_cut();
    return run_.expect(!accepted, FailureKind::safety, "the older version takes part after the upgrade");
  }

  // It runs the older version, and is paused somewhere in its start.
  bool start_joiner() {
    if (!wait("a node does not start", [this] { return takes_part(world_, 1); })) return false;
    node::Node& first = *world_.machine(1).as<FullNode>().node();
    const auto token = world_.run(world_.machine(1), [&first](Env&) { return first.create_join_token(); });
    if (!run_.expect(token.ok(), FailureKind::liveness, "no join token is created")) return false;
    add_node(world_, plan_, *token);
    world_.run_for(std::chrono::microseconds(1 << dice_.between(12, 19)));
    world_.machine(joiner_).pause();
    return true;
  }

  Run& run_;
  World& world_;
  Dice dice_;
  ClusterPlan plan_;
  Clients clients_;
  std::vector<std::size_t> members_;  // numbers of machines, like the next two
  std::size_t joiner_ = 0, restored_ = 0;
  std::optional<Backup> old_disk_;
};

void rolling_upgrade(Run& run) {
  WorldOptions options;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  Upgrade upgrade(run);
  KilledAtEnd killed(world);
  if (upgrade.start() && upgrade.go_up_and_back() && upgrade.try_with_dead_member() && upgrade.finish_in_race() &&
      upgrade.try_to_go_back())
    upgrade.verify();
}

const Registration upgrade_registration("upgrade", "nodes go to a higher format level and back while clients work",
                                        rolling_upgrade);

}  // namespace

}  // namespace vnetfs::sim::upgrade

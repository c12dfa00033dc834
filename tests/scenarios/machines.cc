// Zones, machines and disks of unequal sizes, through joins, drains and failures under load. No operation fails, and
// each acknowledged file is on two machines. Whenever the cluster is healthy, no partition and no chunk has a majority
// in one failure domain. At the end a machine or a zone is lost.
#include <algorithm>
#include <array>

#include "base/hash.h"
#include "node/model/protocol/kill_points.h"
#include "tests/scenarios/kill_point_env.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/machines_clients.h"
#include "tests/scenarios/machines_shards.h"
#include "tests/sim/fabric.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim::failure_domains {

namespace {

constexpr std::size_t kMachinesMax = 30, kDisksMax = 12, kChanges = 2;
// One of so many seeds has the most machines, each with the most disks.
constexpr std::uint64_t kLargestEvery = 1000;
// Heartbeats would take most of the processor time of clusters with more disks.
constexpr std::size_t kAllToAllDisksMax = 10, kFastHeartbeatDisksMax = 50;
constexpr std::size_t kFilesAroundChange = 4, kFilesAfterLoss = 16;
constexpr Duration kClientEndsWithin = seconds(240), kGossipTime = seconds(2), kVotesMoveWithin = seconds(5);

struct MachineShape {
  std::size_t zone = 0, disks = 1;
};

struct Shape {
  std::vector<MachineShape> machines;
  bool divided_disks = false;
  std::uint32_t partitions = 8;
  Duration rereplicate_after = seconds(7);
};

// Small clusters are the most likely: they cost least, and have the fewest ways around a failure.
Shape draw_shape(std::uint64_t seed) {
  if (seed % kLargestEvery == 0) return Shape{std::vector(kMachinesMax, MachineShape{0, kDisksMax})};
  Dice dice(seed, "shape");
  const bool many = dice.one_in(20);
  const std::size_t machines = many ? dice.between(11, kMachinesMax) : dice.between(3, dice.one_in(5) ? 10 : 4);
  const std::size_t disks_max = dice.one_in(many ? 12 : 7) ? kDisksMax : 3;
  const std::size_t zones = dice.one_in(3) ? dice.between(2, 4) : 0;
  Shape shape{.divided_disks = dice.one_in(4)};
  for (std::size_t number = 1; number <= machines; ++number) {
    const std::size_t zone = zones == 0 ? 0 : number <= zones ? number : dice.between(1, zones);
    shape.machines.push_back({zone, dice.between(1, disks_max)});
  }
  return shape;
}

node::NodeOptions common_options(const Shape& shape, std::uint64_t seed) {
  std::size_t disks = 0;
  for (const MachineShape& machine : shape.machines) disks += machine.disks;
  node::NodeOptions options;
  options.data = "data";
  options.listen = Address{"0.0.0.0", node::kDefaultPort};
  options.transport = net::Transport::plain;
  options.topology = seed % 2 == 0 || disks > kAllToAllDisksMax ? dht::Topology::ring : dht::Topology::all_to_all;
  if (disks > kFastHeartbeatDisksMax) options.heartbeat *= 2;
  options.partitions = shape.partitions;
  options.inline_max = kSmallFileMax;
  options.rereplicate_after = shape.rereplicate_after;
  return options;
}

// A function that returns false has reported a violation.
class Story {
 public:
  Story(Run& run, Shape shape, EnvWrap wrap = nullptr)
      : run_(run),
        world_(run.make_world(WorldOptions())),
        dice_(world_.dice("story")),
        shape_(std::move(shape)),
        shared_{Fleet(world_, common_options(shape_, run.seed()), std::move(wrap))},
        killed_(world_) {}

  void play_machines() {
    if (!build()) return;
    if (dice_.one_in(4)) fill_disk();
    constexpr std::array kinds = {&Story::move_data, &Story::move_data, &Story::replace_disk, &Story::cut_power,
                                  &Story::delay_machines};
    for (std::size_t done = 0; done < kChanges; ++done)
      if (!change(kinds[dice_.below(kinds.size())])) return;
    destroy_machine();
  }

  void play_growth() {
    if (!build()) return;
    while (machines_ < kCopies)
      if (!change(&Story::join_machine) || (dice_.one_in(3) && !change(&Story::delay_machines))) return;
    destroy_machine();
  }

  void play_zones() {
    if (!build()) return;
    for (std::size_t done = 0; done < kChanges; ++done)
      if (!change(&Story::move_data)) return;
    if (start_load() && lose(fleet().around(any_node(), kZone))) perform(await_true_tolerance);
  }

 protected:
  bool build() {
    Nodes nodes;
    for (const MachineShape& machine : shape_.machines)
      std::ranges::copy(add_machine(machine), std::back_inserter(nodes));
    run_.measure("machines", machines_);
    run_.measure("disks", per_domain(nodes, kDisk).size());
    run_.measure("nodes", nodes.size());
    if (!start_empty(*nodes.front())) return false;
    shared_.key = *node::AccessKeyText::parse(as_text(*nodes.front()->host->drive().peek("data/root.key")));
    nodes.erase(nodes.begin());
    return join(nodes) && start_load() && stop_load(kFilesAroundChange) && settle();
  }

  template <class Self>
  bool change(bool (Self::*make)()) {
    return start_load() && (static_cast<Self*>(this)->*make)() && stop_load(kFilesAroundChange) && settle();
  }

  bool settle() {
    // Files that were being stored during a change of the policy may still have the old one.
    if (shared_.codable_files && !(perform(change_policy) && perform(await_conversion))) return false;
    if (!perform(check_when_healthy)) return false;
    if (machines_ > 1 && std::exchange(shared_.machines_required, 2) == 1) world_.run_for(kGossipTime);
    return true;
  }

  Nodes add_disk(std::size_t zone, std::size_t machine) {
    const std::size_t parts = shape_.divided_disks && dice_.one_in(3) ? dice_.between(2, 3) : 1;
    return fleet().add_disk(zone, machine, dice_.between(2, 20) * kGiB, parts);
  }
  Nodes add_machine(MachineShape machine) {
    ++machines_;
    Nodes nodes;
    for (std::size_t disk = 0; disk < machine.disks; ++disk)
      std::ranges::copy(add_disk(machine.zone, machines_), std::back_inserter(nodes));
    return nodes;
  }
  bool start_empty(FleetNode& node) {
    return run_.expect(fleet().start_empty(node, shared_.token), FailureKind::liveness,
                       node.host->name() + " cannot join");
  }
  // With a new token, since the nodes that an older one names may be gone.
  bool join(const Nodes& nodes) {
    return perform(create_token) && std::ranges::all_of(nodes, [this](FleetNode* node) { return start_empty(*node); });
  }
  bool join_machine() {
    run_.measure("joins", 1);
    return join(add_machine({any_node().zone, dice_.between(1, 3)}));
  }

  // A disk or a machine joins or is drained. All zones remain, and three machines with free space.
  bool move_data() {
    const FleetNode& node = any_node();
    const bool drains = dice_.one_in(2);
    if (dice_.one_in(2)) {
      const bool spare = per_domain(fleet().active(), kMachine).size() > kCopies && has_several(node, kZone, kMachine);
      return drains && spare ? drain(node, kMachine) : join_machine();
    }
    const bool beside_full = shared_.full && shared_.full->machine == node.machine;
    if (drains && has_several(node, kMachine, kDisk) && !beside_full) return drain(node, kDisk);
    run_.measure("joins", 1);
    return join(add_disk(node.zone, node.machine));
  }
  bool drain(const FleetNode& node, Level level) {
    run_.measure("drains", 1);
    shared_.to_drain = fleet().around(node, level);
    return perform(drain_nodes);
  }

  // Until it is switched off, it has space only for metadata.
  void fill_disk() {
    const FleetNode& chosen = any_node();
    if (!has_several(chosen, kMachine, kDisk)) return;
    run_.measure("full_disks", 1);
    shared_.full = &chosen;
    for (FleetNode* node : fleet().around(chosen, kDisk))
      node->host->drive().fail(DiskFault{DiskEffect::no_space, DiskOp::write, "data/chunks/", 0, UINT64_MAX});
  }

  bool replace_disk() {
    run_.measure("failed_disks", 1);
    const Nodes nodes = fleet().around(any_node(), kDisk);
    for (FleetNode* node : nodes) node->host->drive().set_broken(true);
    run_for_outage();
    fleet().switch_off(nodes);
    return join(nodes);
  }

  bool cut_power() {
    run_.measure("power_cuts", 1);
    const Nodes nodes = fleet().around(any_node(), kMachine);
    fleet().switch_off(nodes);
    run_for_outage();
    fleet().switch_on(nodes);
    return true;
  }
  // Sometimes so long that the data is replicated again.
  void run_for_outage() { world_.run_for(dice_.between(milliseconds(100), shape_.rereplicate_after + seconds(5))); }

  // The load reaches only the machine of its gateway, for longer than a store waits for slow nodes. It could commit a
  // file whose copies are all there.
  bool delay_machines() {
    run_.measure("delays", 1);
    std::size_t fast = 0;
    for (FleetNode* node : fleet().all())
      if (node->host->name() == shared_.gateway) fast = node->machine;
    for (FleetNode* node : fleet().all())
      if (node->machine != fast) world_.network().clog(*load_host_, *node->host);
    world_.run_for(2 * node::SendOptions().slow_after + dice_.between(seconds(1), seconds(2)));
    for (FleetNode* node : fleet().all()) world_.network().release(*load_host_, *node->host);
    return true;
  }

  // The others repair what they can. Then the machine gets new disks.
  void destroy_machine() {
    if (!start_load() || (!dice_.one_in(3) && !move_data())) return;
    const Nodes all = fleet().all(), nodes = fleet().around(*all[dice_.below(all.size())], kMachine);
    if (!lose(nodes) || !perform(await_repair) || !perform(await_true_tolerance)) return;
    if (machines_ == kCopies && !shared_.codable_files) {
      // The ring then has only two machines, and offers the votes of the third to their other disks.
      world_.run_for(shape_.rereplicate_after + kVotesMoveWithin);
      if (!perform(check_majorities)) return;
    }
    if (join(nodes) && settle() && perform(fetch_all_files)) run_.measure("files", shared_.files.size());
  }

  bool lose(const Nodes& nodes) {
    // Some steps of a move take milliseconds, others seconds.
    world_.run_for(dice_.between(Duration(0), milliseconds(dice_.one_in(2) ? 250 : 2000)));
    // Often in the middle of an operation, which takes much less time than the pause after it.
    const std::size_t begun = shared_.stores_begun;
    if (dice_.one_in(2)) world_.run_until([&] { return load_ || shared_.stores_begun > begun; }, kClientEndsWithin);
    world_.run_for(dice_.between(Duration(0), milliseconds(10)));
    fleet().switch_off(nodes);
    return stop_load(kFilesAfterLoss) && perform(fetch_all_files);
  }

  Fleet& fleet() { return shared_.fleet; }
  const FleetNode& any_node() {
    const Nodes active = fleet().active();
    return *active[dice_.below(active.size())];
  }
  bool has_several(const FleetNode& node, Level whole, Level parts) {
    return per_domain(active_of(fleet().around(node, whole)), parts).size() > 1;
  }

  bool start_load() {
    shared_.under_load = true;
    load_host_ = &begin(use_files, load_);
    return await_files(kFilesAroundChange);
  }
  bool stop_load(std::size_t after_files) {
    if (!await_files(after_files)) return false;
    shared_.under_load = false;
    return finish(load_);
  }
  bool await_files(std::size_t more) {
    const std::size_t enough = shared_.files.size() + more;
    const bool ended = world_.run_until([&] { return load_ || shared_.files.size() >= enough; }, kClientEndsWithin);
    return load_ ? finish(load_) : run_.expect(ended, FailureKind::liveness, "too few files were stored");
  }

  Machine& begin(ClientTask task, std::optional<Status>& outcome) {
    outcome.reset();
    shared_.waits_for = "no response";
    Machine& host = world_.add_machine("client" + std::to_string(world_.machines()));
    host.start(program(run_client, &shared_, task, &outcome));
    return host;
  }
  bool finish(const std::optional<Status>& outcome) {
    const bool ended = world_.run_until([&outcome] { return outcome.has_value(); }, kClientEndsWithin);
    if (!run_.expect(ended, FailureKind::liveness, "a client waits in vain: " + shared_.waits_for)) return false;
    return outcome->ok() || run_.expect(false, FailureKind::safety, outcome->error().to_string());
  }
  bool perform(ClientTask task) {
    begin(task, administrator_);
    return finish(administrator_);
  }

  Run& run_;
  World& world_;
  Dice dice_;
  const Shape shape_;
  Shared shared_;
  std::size_t machines_ = 0;
  Machine* load_host_ = nullptr;
  std::optional<Status> load_, administrator_;  // the outcomes of the latest clients
  KilledAtEnd killed_;
};

// The same with erasure codes, which change while the other things happen.
class CodingStory : Story {
  friend class Story;

 public:
  CodingStory(Run& run, Shape shape, std::shared_ptr<ArmedPoint> point)
      : Story(run, std::move(shape), [point](Env& env) { return std::make_unique<KillPointEnv>(env, point); }),
        point_(point) {
    shared_.codable_files = true;
  }

  void play() {
    if (!build() || (dice_.one_in(3) && !damage_new_shards()) || !convert_through_power_cut()) return;
    const std::array<bool (CodingStory::*)(), 6> kinds = {
        &CodingStory::move_data,  &CodingStory::replace_disk,          &CodingStory::cut_power,
        &CodingStory::evict_disk, &CodingStory::convert_through_crash, &CodingStory::convert_and_move};
    for (std::size_t done = 0; done < kChanges; ++done)
      if (!change(kinds[dice_.below(kinds.size())])) return;
    if (shared_.first_stripe && can_hold(fleet(), shared_.code) && dice_.one_in(2)) {
      if (!damage_stripe()) return;
      if (shared_.code.parity > 1) return dice_.one_in(2) ? rebuild_beside_wrong_shard() : disturb_scrub();
      if (!falsify(static_cast<int>(dice_.below(shared_.code.data + 1u))) || !scrub()) return;
    }
    destroy_machine();
  }

 private:
  bool change_code() {
    std::vector<chunker::CodePolicy> codes = {{}, {2, 1}, {3, 1}, {2, 2}, {3, 2}, {4, 2}, {6, 2}};
    std::erase_if(codes, [this](chunker::CodePolicy code) { return code == shared_.code || !can_hold(fleet(), code); });
    shared_.code = codes[dice_.below(codes.size())];
    run_.measure("policies", 1);
    return perform(change_policy);
  }

  void arm_any_step() {
    std::vector<std::string_view> steps(node::kill_points::kConversion.begin(), node::kill_points::kConversion.end());
    std::ranges::copy(node::kill_points::kOfEncoder, std::back_inserter(steps));
    *point_ = {.armed = std::string(steps[dice_.below(steps.size())])};
  }
  // Not every conversion has every step.
  bool await_step() {
    world_.run_until([this] { return point_->reached; }, kConversionBeginsWithin);
    run_.measure("interrupted", point_->reached ? 1 : 0);
    return std::exchange(*point_, {}).reached;
  }

  bool convert_through_crash() {
    arm_any_step();
    if (!change_code()) return false;
    await_step();
    return true;
  }

  bool convert_and_move() { return change_code() && (dice_.one_in(2) ? move_data() : cut_power()); }

  // All machines lose their power at once.
  bool convert_through_power_cut() {
    arm_any_step();
    point_->instead = [this] {
      world_.after(Duration(0), [this] { fleet().switch_off(fleet().all()); });
      world_.after(seconds(1), [this] { fleet().switch_on(fleet().all()); });
    };
    if (!change_code()) return false;
    if (await_step()) world_.run_for(seconds(2));
    return settle();
  }

  // The disks garble all shards of a chunk while its copies are still there.
  bool damage_new_shards() {
    shared_.policy_path = "/0";
    point_->armed = node::kill_points::kConversionStaged;
    std::size_t damaged = 0;
    point_->instead = [&] {
      for (FleetNode* node : fleet().all()) damaged += damage_shards(*node, shared_.first_chunk);
    };
    if (!change_code() || !perform(await_conversion)) return false;
    *point_ = {};
    shared_.policy_path = "/";
    run_.measure("damaged_shards", damaged);
    const int shards = std::exchange(shared_.code, {}).shards();
    return run_.expect(std::cmp_equal(damaged, shards), FailureKind::safety, "the new shards were not found");
  }

  // As many shards as the code tolerates.
  bool damage_stripe() {
    const auto first = static_cast<int>(dice_.below(shared_.code.data + 1u));
    for (int index = first; index < first + shared_.code.parity; ++index)
      run_.measure("damaged_shards", damage_shards(holder_of_shard(index), shared_.first_chunk));
    return perform(fetch_all_files) && settle();
  }

  bool falsify(int index) {
    shared_.falsified_shard = index;
    run_.measure("wrong_shards", 1);
    const Status planted = falsify_shard(holder_of_shard(index), shared_.first_chunk,
                                         node::shard_form(shared_.first_stripe->layout, index));
    return run_.expect(planted.ok(), FailureKind::liveness, "cannot falsify a shard") && perform(check_when_healthy);
  }

  // One pass must lead to the replacement of the falsified shard.
  bool scrub() { return perform(start_scrub) && perform(await_conversion) && settle(); }

  // The scrub cannot compare the stripe at once: the first shard is damaged, or the holder of the wrong one is down.
  void disturb_scrub() {
    const int last = shared_.code.shards() - 1;
    if (!falsify(last)) return;
    const Nodes down = dice_.one_in(2) ? Nodes{&holder_of_shard(last)} : Nodes();
    run_.measure(down.empty() ? "scrubs_beside_damage" : "scrubs_beside_outage", 1);
    if (down.empty()) damage_shards(holder_of_shard(0), shared_.first_chunk);
    fleet().switch_off(down);
    if (!perform(start_scrub)) return;
    world_.run_for(seconds(10));
    fleet().switch_on(down);
    if (perform(await_conversion)) settle();
  }

  // The first parity shard is wrong, so a lost data shard must be made from the second one.
  void rebuild_beside_wrong_shard() {
    if (!falsify(shared_.code.data)) return;
    const Nodes lost = fleet().around(holder_of_shard(0), kDisk);
    fleet().switch_off(lost);
    if (join(lost) && perform(check_when_healthy) && perform(await_conversion) && perform(fetch_all_files)) scrub();
  }

  // It is emptied the moment that the cluster has let it go.
  bool evict_disk() {
    const FleetNode& node = any_node();
    if (!join(add_disk(node.zone, node.machine)) || !drain(node, kDisk) || !perform(evict_nodes)) return false;
    run_.measure("evictions", 1);
    fleet().switch_off(shared_.to_drain);
    return join(shared_.to_drain);
  }

  FleetNode& holder_of_shard(int index) {
    const node::Stripe& stripe = *shared_.first_stripe;
    const auto holder = std::ranges::find(stripe.shards, node::shard_form(stripe.layout, index), &node::Holder::shard);
    return *fleet().running({holder->node}).at(0);
  }

  static constexpr Duration kConversionBeginsWithin = seconds(5);

  const std::shared_ptr<ArmedPoint> point_;
};

void coding_scenario(Run& run) {
  Dice dice(run.seed(), "shape");
  Shape shape{.divided_disks = dice.one_in(4)};
  for (std::size_t left = dice.between(3, dice.one_in(4) ? 6 : 3); left > 0; --left)
    shape.machines.push_back({0, dice.one_in(2) ? 2 : dice.between(1, 2)});
  CodingStory(run, shape, std::make_shared<ArmedPoint>()).play();
}

void machines_scenario(Run& run) { Story(run, draw_shape(run.seed())).play_machines(); }

void growth_scenario(Run& run) {
  Dice dice(run.seed(), "shape");
  Story(run, Shape{{MachineShape{0, dice.between(1, 5)}}, dice.one_in(3)}).play_growth();
}

void zones_scenario(Run& run) {
  Dice dice(run.seed(), "shape");
  Shape shape{.partitions = 16, .rereplicate_after = node::NodeOptions().rereplicate_after};
  for (std::size_t zone = 1; zone <= kCopies; ++zone)
    shape.machines.insert(shape.machines.end(), dice.between(1, 4), MachineShape{zone, 1});
  Story(run, shape).play_zones();
}

const Registration machines_registration("machines",
                                         "3 to 30 machines of 1 to 12 disks change, and survive the loss of one",
                                         machines_scenario);
const Registration coding_registration("coding",
                                       "erasure codes change through crashes, damage, evictions and power cuts",
                                       coding_scenario);
const Registration growth_registration("machines-growing", "one machine becomes three, which survive the loss of one",
                                       growth_scenario);
const Registration zones_registration("zones", "metadata and chunks are spread over zones, and survive the loss of one",
                                      zones_scenario);

}  // namespace

}  // namespace vnetfs::sim::failure_domains

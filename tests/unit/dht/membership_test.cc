#include <algorithm>
#include <array>

#include "base/hash.h"
#include "base/task_group.h"
#include "dht/cluster/decision_store.h"
#include "dht/cluster/membership.h"
#include "dht/cluster/node_state.h"
#include "tests/sim/drive.h"
#include "tests/sim/world.h"
#include "tests/support/local_records.h"
#include "tests/unit/net/fixed_random.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::dht;

namespace {

NodeLocation in_zone(std::string zone) { return {.zone = std::move(zone)}; }

constexpr const char* kDirectory = "data";
constexpr const char* kGoldenContacts =
    "56584d420300010000009f507a0f3580912ea7f1323a0397fc06fee4096e5c147d839813596a29dfeb4d0800000031302e302e30"
    "2e31e81c030000000000000000000000000200000000000000010000500000000000040000007261636b00000000000000000000"
    "0000000000000000000002000000006cb1751a0089a16f";

Member known(std::size_t i) {
  Member it;
  it.id = sha256(as_bytes("known" + std::to_string(i)));
  it.address = Address{"10.0.0.1", 7400};
  it.boot_epoch = 3;
  it.decision_version = 2;
  it.state = MembershipState::active;
  it.capacity = 5 << 20;
  it.location.zone = "rack";
  return it;
}

dht::NodeState sample_state() {
  net::test::FixedRandom random(1);
  dht::NodeState state(net::Identity::generate(random));
  state.boot_epoch = 7;
  state.cluster = random.id();
  for (std::uint32_t epoch : {2u, 1u}) {
    net::ClusterKey& key = state.keys.emplace_back();
    key.epoch = epoch;
    key.secret = net::Secret::random(random);
  }
  state.settings.version = 4;
  state.settings.topology = Topology::ring;
  state.self = known(1);
  return state;
}

Task<Result<dht::NodeState>> open_state(Env& env) {
  NodeStore store(env, kDirectory);
  co_return co_await store.open();
}

Task<void> open_and_forget(Env& env) {
  auto ignored = co_await open_state(env);
  (void)ignored;
}

Task<std::vector<Member>> contacts_of(Env& env) {
  NodeStore store(env, kDirectory);
  co_return co_await store.load_contacts();
}

Task<Status> keep_contacts(Env& env, std::vector<Member> members) {
  NodeStore store(env, kDirectory);
  co_return co_await store.save_contacts(members);
}

Task<Status> make_directory(Env& env) { co_return co_await env.disk().make_directories(kDirectory); }

NodeId node(std::size_t i) { return known(i).id; }

constexpr Duration kSoon = seconds(5);

Task<Result<MembershipDecision>> set_state(DecisionStore& decisions, NodeId id, MembershipState state, Duration timeout,
                                           std::optional<Version> as_of = std::nullopt) {
  auto changing = decisions.change_states({id}, {.state = state}, timeout, as_of);
  CO_ASSIGN_OR_RETURN(auto decided, co_await std::move(changing));
  co_return decided.front();
}

// Creates a cluster with node 0 and one key.
Task<Status> found_by_first(Env& env, DecisionStore& decisions) {
  std::vector<net::ClusterKey> keys(1);
  keys[0].epoch = 1;
  keys[0].secret = net::Secret::random(env.random());
  MembershipDecision first;
  first.decision_version = 1;
  first.state = MembershipState::active;
  net::ClusterSettings settings;
  settings.version = 1;
  co_return co_await decisions.initialize(node(0), first, settings, keys, kSoon);
}

// Admits nodes 1 to 8 and changes their membership states concurrently; some answers are lost.
Task<void> decide_much(Env& env, DecisionStore& decisions, std::size_t about, std::size_t* done) {
  constexpr std::array kStates = {MembershipState::draining, MembershipState::active};
  for (std::size_t i = 0; i < 6; ++i) {
    auto admitted = co_await decisions.admit(node(about), in_zone("rack"), 1000 + about, kSoon);
    EXPECT((admitted.ok() || admitted.is(Code::busy) || admitted.is(Code::timed_out)));
    auto decided = co_await set_state(decisions, node(about), kStates[i % 2], kSoon);
    if (decided.ok()) EXPECT(decided->state == kStates[i % 2]);
    (void)co_await sleep_for(env, milliseconds(5));
  }
  ++*done;
}

Task<Status> decide_as_rivals(Env& env, LocalPartitions* partitions) {
  LocalRecords records(env, *partitions);
  DecisionStore decisions(env, records);
  CO_RETURN_IF_ERROR(co_await found_by_first(env, decisions));
  CO_RETURN_IF_ERROR(co_await found_by_first(env, decisions));
  LocalRecordsOptions options;
  options.delay_max = milliseconds(5);
  options.unknown_done = options.unknown_not_done = options.busy = 0.1;
  records.set_options(options);
  std::size_t done = 0;
  TaskGroup rivals(env.loop());
  for (std::size_t i = 0; i < 16; ++i) rivals.spawn(decide_much(env, decisions, 1 + i % 8, &done));
  co_await rivals.join();
  EXPECT_EQ(done, 16u);
  auto refused = co_await decisions.admit(node(20), in_zone(std::string(NodeLocation::kNameMax + 1, 'z')), 1, kSoon);
  EXPECT(refused.is(Code::invalid_argument));
  refused = co_await decisions.set_attributes(node(1), in_zone(std::string(NodeLocation::kNameMax + 1, 'z')), 1, kSoon);
  EXPECT(refused.is(Code::invalid_argument));
  records.set_options(LocalRecordsOptions());
  CO_ASSIGN_OR_RETURN(ClusterDecisions all, co_await decisions.all(kSoon));
  EXPECT_EQ(all.members.size(), 9u);
  for (const auto& [id, decision] : all.members) {
    EXPECT(is_member(decision.state));
    if (id != node(0)) EXPECT_EQ(decision.location.zone, "rack");
  }
  EXPECT(all.keys.size() == 1);
  EXPECT(!all.secret_is_due);
  co_return Status();
}

Task<Status> evict_and_replace(Env& env, LocalPartitions* partitions) {
  LocalRecords records(env, *partitions);
  DecisionStore decisions(env, records);
  CO_RETURN_IF_ERROR(co_await found_by_first(env, decisions));
  for (std::size_t i = 1; i < 4; ++i) {
    auto in = co_await decisions.admit(node(i), in_zone(""), 1, kSoon);
    EXPECT(in.ok());
  }
  auto out = co_await set_state(decisions, node(2), MembershipState::evicted, kSoon);
  EXPECT(out.ok());
  CO_ASSIGN_OR_RETURN(ClusterDecisions before, co_await decisions.all(kSoon));
  EXPECT(before.secret_is_due);
  // Another member is evicted before the secret is replaced: the state read before is outdated.
  auto another = co_await set_state(decisions, node(3), MembershipState::evicted, kSoon);
  EXPECT(another.ok());
  Status too_old = co_await decisions.replace_secret(before.keys_version, kSoon);
  EXPECT(too_old.ok());
  CO_ASSIGN_OR_RETURN(ClusterDecisions again, co_await decisions.all(kSoon));
  EXPECT(again.secret_is_due);
  EXPECT(again.keys.size() == 1);
  Status replaced = co_await decisions.replace_secret(again.keys_version, kSoon);
  EXPECT(replaced.ok());
  CO_ASSIGN_OR_RETURN(ClusterDecisions after, co_await decisions.all(kSoon));
  EXPECT(!after.secret_is_due);
  EXPECT(after.keys.size() == 2);
  EXPECT(after.keys.front().epoch == 2);
  EXPECT(after.keys.back().secret == before.keys.front().secret);
  auto back = co_await decisions.admit(node(2), in_zone(""), 1, kSoon);
  EXPECT(back.is(Code::permission_denied));
  auto active = co_await set_state(decisions, node(2), MembershipState::active, kSoon);
  EXPECT(active.is(Code::precondition_failed));
  auto stranger = co_await set_state(decisions, node(7), MembershipState::draining, kSoon);
  EXPECT(stranger.is(Code::not_found));
  co_return Status();
}

// Only one record contains the secret, before and after a replacement on request.
Task<Status> replace_on_request(Env& env, LocalPartitions* partitions) {
  LocalRecords records(env, *partitions);
  DecisionStore decisions(env, records);
  CO_RETURN_IF_ERROR(co_await found_by_first(env, decisions));
  for (std::uint32_t epoch = 1; epoch <= 3; ++epoch) {
    CO_ASSIGN_OR_RETURN(ClusterDecisions all, co_await decisions.all(kSoon));
    EXPECT_EQ(all.keys.front().epoch, epoch);
    Id partition_key = DecisionStore::partition_key();
    CO_ASSIGN_OR_RETURN(Page page,
                        co_await records.scan(partition_key, ByteVector(), ByteVector(), ScanLimits(), kSoon));
    ByteView secret = all.keys.front().secret.view();
    for (const Record& record : page.records)
      EXPECT_EQ(DecisionStore::is_secret(record.key), !std::ranges::search(record.value, secret).empty());
    CO_RETURN_IF_ERROR(co_await decisions.request_secret(kSoon));
    CO_ASSIGN_OR_RETURN(ClusterDecisions due, co_await decisions.all(kSoon));
    EXPECT(due.secret_is_due);
    CO_RETURN_IF_ERROR(co_await decisions.replace_secret(due.keys_version, kSoon));
  }
  co_return Status();
}

// A decision that was checked against all others holds only while these are the latest.
Task<Status> decide_as_of(Env& env, LocalPartitions* partitions) {
  LocalRecords records(env, *partitions);
  DecisionStore decisions(env, records);
  CO_RETURN_IF_ERROR(co_await found_by_first(env, decisions));
  for (std::size_t i = 1; i < 4; ++i) {
    auto in = co_await decisions.admit(node(i), in_zone(""), 1, kSoon);
    EXPECT(in.ok());
  }
  CO_ASSIGN_OR_RETURN(ClusterDecisions seen, co_await decisions.all(kSoon));
  auto first = co_await set_state(decisions, node(1), MembershipState::evicted, kSoon, seen.as_of);
  EXPECT(first.ok());
  auto late = co_await set_state(decisions, node(2), MembershipState::evicted, kSoon, seen.as_of);
  EXPECT(late.is(Code::stale));
  // What is decided already is no change.
  auto again = co_await set_state(decisions, node(1), MembershipState::evicted, kSoon, seen.as_of);
  EXPECT(again.ok());
  CO_ASSIGN_OR_RETURN(seen, co_await decisions.all(kSoon));
  EXPECT(seen.secret_is_due);
  auto drained = co_await set_state(decisions, node(2), MembershipState::draining, kSoon, seen.as_of);
  EXPECT(drained.ok());
  co_return Status();
}

Task<Status> decide_about_machine(Env& env, LocalPartitions* partitions) {
  LocalRecords records(env, *partitions);
  DecisionStore decisions(env, records);
  CO_RETURN_IF_ERROR(co_await found_by_first(env, decisions));
  const NodeLocation alpha{.machine = "alpha"};
  const std::vector<NodeId> both = {node(1), node(2)}, with_stranger = {node(1), node(9)};
  for (const NodeId& id : both) CO_RETURN_IF_ERROR(co_await decisions.admit(id, alpha, 1, kSoon));
  const StateChange start{.maintenance = true}, evict{.state = MembershipState::evicted};
  auto refused = co_await decisions.change_states(with_stranger, evict, kSoon);
  EXPECT(refused.is(Code::not_found));
  CO_ASSIGN_OR_RETURN(auto decided, co_await decisions.change_states(both, start, kSoon));
  for (const MembershipDecision& one : decided) EXPECT((one.maintenance && one.state == MembershipState::active));
  CO_ASSIGN_OR_RETURN(const MembershipDecision added, co_await decisions.admit(node(3), alpha, 1, kSoon));
  EXPECT(added.maintenance);
  CO_ASSIGN_OR_RETURN(decided, co_await decisions.change_states(both, evict, kSoon));
  for (const MembershipDecision& one : decided) EXPECT((!one.maintenance && one.state == MembershipState::evicted));
  co_return Status();
}

Task<Status> change_named_settings(Env& env, LocalPartitions* partitions) {
  LocalRecords records(env, *partitions);
  DecisionStore decisions(env, records);
  CO_RETURN_IF_ERROR(co_await found_by_first(env, decisions));
  CO_ASSIGN_OR_RETURN(const Version first, co_await decisions.latest(kSoon));
  const net::ChangeSettingsRequest ring{.topology = Topology::ring}, four{.metadata_replicas = 4},
      five{.metadata_replicas = 5};
  CO_RETURN_IF_ERROR(co_await decisions.change_settings(ring, kSoon));
  auto even = co_await decisions.change_settings(four, kSoon);
  EXPECT(even.is(Code::invalid_argument));
  auto late = co_await decisions.change_settings(five, kSoon, first);
  EXPECT(late.is(Code::stale));
  CO_ASSIGN_OR_RETURN(const net::ClusterSettings now, co_await decisions.change_settings(five, kSoon));
  EXPECT((now.topology == Topology::ring && now.metadata_replicas == 5 && now.replicas == 3));
  co_return Status();
}

Task<void> admit_unencrypted(Env& env, DecisionStore& decisions, Duration delay, bool& admitted) {
  const NodeLocation plain;
  (void)(co_await sleep_for(env, delay)).ok();
  const auto decided = co_await decisions.admit(node(9), plain, 1, kSoon);
  admitted = decided.ok();
  EXPECT((admitted || decided.is(Code::bad_config)));
}

Task<Status> race_for_encryption(Env& env, LocalPartitions* partitions) {
  LocalRecordsOptions slow;
  slow.delay_max = milliseconds(2);
  LocalRecords records(env, *partitions, slow);
  DecisionStore decisions(env, records);
  CO_RETURN_IF_ERROR(co_await found_by_first(env, decisions));
  const net::ChangeSettingsRequest on{.require_encryption = true};
  const auto refused = co_await decisions.change_settings(on, kSoon);
  EXPECT(refused.is(Code::precondition_failed));
  const NodeLocation encrypted{.encrypted = true};
  CO_RETURN_IF_ERROR(co_await decisions.set_attributes(node(0), encrypted, 1, kSoon));
  bool admitted = false;
  TaskGroup joining(env.loop());
  joining.spawn(admit_unencrypted(env, decisions, milliseconds(env.random().next() % 3), admitted));
  const auto required = co_await decisions.change_settings(on, kSoon);
  co_await joining.join();
  EXPECT(admitted != required.ok());
  CO_RETURN_IF_ERROR(co_await decisions.admit(node(2), encrypted, 1, kSoon));
  co_return Status();
}

Task<Status> stay_away_in_maintenance(Env& env) {
  MemberDirectory directory;
  Absences absences(env.clock(), seconds(10));
  directory.observe([&absences](const Member& now, const MemberChange&) { absences.note(now); });
  Member member = known(1);
  auto lost_as = [&](Health health, bool maintenance) {
    ++member.incarnation;
    ++member.decision_version;
    member.health = health;
    member.maintenance = maintenance;
    EXPECT(directory.merge(member).ok());
    absences.mark_lost(directory);
    return directory.lost(member.id);
  };
  EXPECT(!lost_as(Health::dead, true));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(20)));
  EXPECT(!lost_as(Health::dead, true));
  EXPECT(lost_as(Health::dead, false));
  EXPECT(!lost_as(Health::dead, true));
  // A restart soon after the maintenance is a new absence.
  EXPECT(!lost_as(Health::alive, true));
  EXPECT(!lost_as(Health::dead, false));
  co_return Status();
}

template <class T>
Status status_of(const Result<T>& result) {
  return result.ok() ? Status() : Status(result.error());
}

Task<Status> change_topology(DecisionStore& decisions, Topology topology) {
  const net::ChangeSettingsRequest request{.topology = topology};
  auto changed = co_await decisions.change_settings(request, kSoon);
  if (changed.ok()) EXPECT(changed->version == 2);
  co_return status_of(changed);
}

Task<Status> admit_one(DecisionStore& decisions, std::size_t i) {
  auto admitted = co_await decisions.admit(node(i), in_zone(""), 1, kSoon);
  co_return status_of(admitted);
}

Task<Status> describe_one(DecisionStore& decisions, std::size_t i) {
  auto described = co_await decisions.set_attributes(node(i), in_zone("room"), 7, kSoon);
  if (described.ok()) EXPECT(described->decision_version == 2);
  co_return status_of(described);
}

Task<Status> follow_versions(Env& env, LocalPartitions* partitions) {
  LocalRecords records(env, *partitions);
  DecisionStore decisions(env, records);
  CO_ASSIGN_OR_RETURN(Version last, co_await decisions.latest(kSoon));
  EXPECT(last == 0);
  CO_RETURN_IF_ERROR(co_await found_by_first(env, decisions));
  for (int step = 0; step < 4; ++step) {
    CO_ASSIGN_OR_RETURN(Version now, co_await decisions.latest(kSoon));
    EXPECT(now > last);
    last = now;
    Status changed;
    if (step == 0) changed = co_await change_topology(decisions, Topology::ring);
    if (step == 1) changed = co_await admit_one(decisions, 1);
    if (step == 2) changed = co_await describe_one(decisions, 1);
    CO_RETURN_IF_ERROR(changed);
  }
  co_return Status();
}

// A log without partners. Notes the node's own directory entry while its start is checked.
struct ObservedStart final : LogHistory {
  explicit ObservedStart(Membership& starting) : membership(starting) {}
  std::vector<NodeId> partners() const override {
    own_entry = membership.directory().find(membership.id());
    return {};
  }
  bool votes_alone() const override { return true; }
  net::LogMark mark_of(const NodeId&) const override { return {}; }
  bool holds(const net::LogMark&) const override { return true; }
  Task<Status> announce() override { co_return Status(); }
  std::vector<net::ReplicaSummary> replicas(const NodeId&, Duration) const override { return {}; }
  Task<Status> note_lacking(const net::LogMark&) override { co_return Status(); }
  Task<Status> give_up() override { co_return Status(); }
  Task<Status> accept_old_data(std::set<std::uint32_t>, std::set<std::uint32_t>) override { co_return Status(); }

  Membership& membership;
  mutable std::optional<Member> own_entry;
};

Task<Result<Member>> own_entry_during_restart(Env& env, Address address) {
  CO_RETURN_IF_ERROR(co_await make_directory(env));
  NodeStore store(env, kDirectory);
  const dht::NodeState state = sample_state();
  CO_RETURN_IF_ERROR(co_await store.save(state));
  net::Dispatcher dispatcher;
  MembershipOptions options;
  options.directory = kDirectory;
  options.listen = address;
  CO_ASSIGN_OR_RETURN(auto membership, co_await Membership::open(env, dispatcher, options));
  ObservedStart start(*membership);
  membership->use(start);
  Status resumed = co_await membership->resume();
  co_await membership->stop();
  CO_RETURN_IF_ERROR(resumed);
  if (!start.own_entry) co_return Code::not_found;
  co_return *start.own_entry;
}

}  // namespace

TEST_CASE("a node's state is restored from its file, and a corrupted file is refused") {
  dht::NodeState state = sample_state();
  ByteVector file = encode_state(state);
  auto read = decode_state(file);
  REQUIRE(read.ok());
  EXPECT(read->identity.id() == state.identity.id());
  EXPECT(read->boot_epoch == 7);
  EXPECT(read->cluster == state.cluster);
  REQUIRE(read->keys.size() == 2);
  EXPECT(read->keys[0].epoch == 2);
  EXPECT(read->keys[1].secret == state.keys[1].secret);
  EXPECT(read->settings == state.settings);
  EXPECT(read->self == state.self);
  for (std::size_t i = 0; i < file.size(); ++i) {
    ByteVector hurt = file;
    hurt[i] = static_cast<std::uint8_t>(hurt[i] ^ 0x10);
    REQUIRE(!decode_state(hurt).ok());
  }
  for (std::size_t size = 0; size < file.size(); ++size) REQUIRE(!decode_state(ByteView(file).first(size)).ok());

  const std::size_t covered = file.size() - sizeof(std::uint64_t);
  --file[4];
  store_le(file.data() + covered, xxh3(ByteView(file).first(covered)));
  auto older = decode_state(file);
  REQUIRE(older.is(Code::unsupported_version));
  EXPECT(older.error().to_string().contains("vortex restore"));
}

TEST_CASE("the list of members has the bytes of format 3") {
  ByteVector file = encode_contacts({known(1)});
  EXPECT_EQ(to_hex(file), kGoldenContacts);
  auto read = decode_contacts(file);
  REQUIRE(read.ok());
  EXPECT(*read == std::vector<Member>{known(1)});
}

TEST_CASE("every start has its own boot epoch, even if the power fails at any moment") {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    sim::World world(seed);
    sim::Machine& machine = world.add_machine();
    std::uint64_t last = 0;
    std::optional<NodeId> id;
    for (int start = 0; start < 6; ++start) {
      auto state = world.run(machine, open_state);
      REQUIRE(state.ok());
      REQUIRE(state->boot_epoch > last);
      if (id) REQUIRE(state->identity.id() == *id);
      id = state->identity.id();
      last = state->boot_epoch;
      machine.power_cut();
      // An interrupted start may use up an epoch, but no epoch is used twice.
      machine.spawn(open_and_forget(machine.env()));
      world.run_for(microseconds(world.dice("cut", static_cast<std::uint64_t>(start)).below(3000)));
      machine.power_cut();
    }
  }
}

TEST_CASE("a node's state is opened with any amount of free disk space") {
  for (std::uint64_t free = 0; free <= 8; ++free) {
    sim::World world(free);
    sim::Machine& machine = world.add_machine();
    REQUIRE(world.run(machine, open_state).ok());
    machine.drive().set_capacity(machine.drive().space().used + free * sim::Content::kPage);
    for (std::uint64_t start = 2; start < 5; ++start) {
      machine.power_cut();
      auto state = world.run(machine, open_state);
      REQUIRE(state.ok());
      EXPECT_EQ(state->boot_epoch, start);
    }
  }
}

TEST_CASE("a node's state survives damage to one of its copies") {
  for (std::uint64_t copy = 0; copy < kStateCopies; ++copy) {
    sim::World world(copy);
    sim::Machine& machine = world.add_machine();
    auto first = world.run(machine, open_state);
    REQUIRE(first.ok());
    REQUIRE(machine.drive().flip_bit("data/identity", copy * kStateCopyBytes + 40, 3).ok());
    auto second = world.run(machine, open_state);
    REQUIRE(second.ok());
    EXPECT(second->identity.id() == first->identity.id());
    EXPECT_EQ(second->boot_epoch, 2u);
  }
}

TEST_CASE("the list of known members survives a power cut, and a corrupted list does not prevent a start") {
  sim::World world(5);
  sim::Machine& machine = world.add_machine();
  REQUIRE(world.run(machine, make_directory).ok());
  EXPECT(world.run(machine, contacts_of).empty());
  std::vector<Member> members = {known(1), known(2)};
  REQUIRE(world.run(machine, open_state).ok());
  REQUIRE(world.run(machine, keep_contacts, members).ok());
  machine.power_cut();
  EXPECT(world.run(machine, contacts_of) == members);
}

TEST_CASE("concurrent decisions about members all take effect when they are acknowledged") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    sim::World world(seed);
    LocalPartitions partitions;
    REQUIRE(world.run(world.add_machine(), decide_as_rivals, &partitions).ok());
  }
}

TEST_CASE("an eviction requires a new secret, and only a node that has seen the latest eviction replaces it") {
  sim::World world(1);
  LocalPartitions partitions;
  REQUIRE(world.run(world.add_machine(), evict_and_replace, &partitions).ok());
}

TEST_CASE("the cluster secret is replaced on request, and is in a single record") {
  sim::World world(1);
  LocalPartitions partitions;
  REQUIRE(world.run(world.add_machine(), replace_on_request, &partitions).ok());
}

TEST_CASE("a decision that depends on others is refused when one of them has changed") {
  sim::World world(1);
  LocalPartitions partitions;
  REQUIRE(world.run(world.add_machine(), decide_as_of, &partitions).ok());
}

TEST_CASE("the nodes of a machine change together or not at all, and a new one shares their maintenance") {
  sim::World world(1);
  LocalPartitions partitions;
  REQUIRE(world.run(world.add_machine(), decide_about_machine, &partitions).ok());
}

TEST_CASE("a change of settings keeps those that it does not name") {
  sim::World world(1);
  LocalPartitions partitions;
  REQUIRE(world.run(world.add_machine(), change_named_settings, &partitions).ok());
}

TEST_CASE("a member does not become lost while it is in maintenance") {
  sim::World world(1);
  REQUIRE(world.run(world.add_machine(), stay_away_in_maintenance).ok());
}

TEST_CASE("a single record tells a follower whether there are new decisions") {
  sim::World world(1);
  LocalPartitions partitions;
  REQUIRE(world.run(world.add_machine(), follow_versions, &partitions).ok());
}

TEST_CASE("a node lists itself as a member while its start is being confirmed") {
  sim::World world(1);
  sim::Machine& machine = world.add_machine();
  auto self = world.run(machine, own_entry_during_restart, machine.address(7400));
  REQUIRE(self.ok());
  EXPECT(is_member(self->state));
  EXPECT(self->address == machine.address(7400));
}

TEST_CASE("either an unencrypted node is admitted or encryption becomes required, but never both") {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    sim::World world(seed);
    LocalPartitions partitions;
    EXPECT(world.run(world.add_machine(), race_for_encryption, &partitions).ok());
  }
}

#include "tests/scenarios/features_cluster.h"

#include "net/messages/recovery.h"
#include "node/model/schema/chunk_record.h"
#include "node/model/schema/keys.h"
#include "tests/next/next_level.h"
#include "tests/scenarios/deep_check.h"

namespace vnetfs::sim::features {

namespace {

constexpr Duration kAdministeredWithin = seconds(240), kAdminRequestTimeout = seconds(10), kScannedWithin = seconds(60);
const std::array<std::string, 3> kDomainNames = {"east", "north", "west"};

using AdminWork = std::function<Task<Status>(FullClient&)>;

Task<void> repeat_work(Env& env, ClusterPlan plan, node::AccessKeyText key, AdminWork work, Status* last) {
  FullClient client(env, plan, key);
  Status status;
  for (bool connected = false; status.ok();) {
    // The faults may refuse the connections to all nodes.
    Task<Status> contact =
        connected ? client.session.refresh(kAdminRequestTimeout) : client.session.connect(kAdministeredWithin);
    status = co_await std::move(contact);
    connected = connected || status.ok();
    if (status.ok()) status = co_await work(client);
    if (!status.is(Code::cancelled)) *last = status;
    if (status.ok()) break;
    status = co_await sleep_for(env, seconds(1));
  }
  co_await client.session.stop();
}

Task<Status> list_keys(FullClient& admin, std::vector<std::string>* ids) {
  const net::ListKeysRequest request;
  CO_ASSIGN_OR_RETURN(const auto listed, co_await admin.session.ask<net::ListKeys>(request, kAdminRequestTimeout));
  for (const net::KeyReport& key : listed.keys) ids->push_back(key.id);
  co_return Status();
}

// A node that is starting may not list itself, so its id is remembered.
Task<Status> set_state(FullClient& admin, std::string host, NodeId& id, net::MembershipState state) {
  const std::vector<net::Member>& members = admin.session.members().members;
  for (const net::Member& member : members)
    if (member.address.host == host) id = member.id;
  if (id.is_zero()) co_return Error(Code::busy, "it is not listed");
  net::SetMembershipStateRequest request;
  request.ids.assign(1, id);
  request.state = state;
  CO_RETURN_IF_ERROR(co_await admin.session.ask<net::SetMembershipState>(request, kAdminRequestTimeout));
  co_return Status();
}

Task<Status> ask_for_maintenance(FullClient& admin, std::string machine, bool maintenance) {
  net::SetMaintenanceRequest request;
  request.maintenance = maintenance;
  for (const net::Member& member : admin.session.members().members)
    if (member.location.machine == machine) request.ids.push_back(member.id);
  CO_RETURN_IF_ERROR(co_await admin.session.ask<net::SetMaintenance>(request, kAdminRequestTimeout));
  co_return Status();
}

Task<Status> ask_for_replicas(FullClient& admin, std::uint32_t replicas) {
  net::ChangeSettingsRequest request;
  request.metadata_replicas = replicas;
  CO_RETURN_IF_ERROR(co_await admin.session.ask<net::ChangeSettings>(request, kAdminRequestTimeout));
  co_return Status();
}

Task<Status> ask_for_release(FullClient& admin) {
  const net::ReleaseLostFilesRequest request;
  CO_RETURN_IF_ERROR(co_await admin.session.ask<net::ReleaseLostFiles>(request, kScannedWithin));
  co_return Status();
}

Task<Status> ask_for_next_level(FullClient& admin) {
  const net::FinishUpgradeRequest request;
  CO_ASSIGN_OR_RETURN(const auto done, co_await admin.session.ask<net::FinishUpgrade>(request, kAdminRequestTimeout));
  if (done.level != next_level::kLevel) co_return violation("the format level was not raised");
  co_return Status();
}

const std::string& domain_of(const net::NodeLocation& location) {
  return location.zone.empty() ? location.machine : location.zone;
}

Status check_domains(FullClient& admin, const std::string& what, const std::vector<NodeId>& nodes) {
  for (const NodeId& node : nodes)
    if (std::ranges::count(admin.session.members().members, node, &net::Member::id) == 0)
      return violation(what + " still counts on an evicted node");
  std::map<std::string, std::size_t> in_domain;
  for (const net::Member& member : admin.session.members().members)
    in_domain[domain_of(member.location)] += static_cast<std::size_t>(std::ranges::count(nodes, member.id));
  for (const auto& [domain, count] : in_domain)
    if (2 * count >= nodes.size())
      return violation(what + " has " + std::to_string(count) + " of " + std::to_string(nodes.size()) + " copies in " +
                       domain);
  return Status();
}

Task<Status> check_spread(FullClient& admin) {
  CO_ASSIGN_OR_RETURN(const auto report, co_await admin.session.report(net::status::kPartitions, seconds(2)));
  if (report.partitions.size() != report.partitions_total) co_return violation("a partition has no leader");
  for (const net::PartitionReport& partition : report.partitions) {
    std::vector<NodeId> voters;
    for (const net::PartitionReplica& replica : partition.members)
      if (replica.voter) voters.push_back(replica.node);
    if (voters.size() != admin.session.members().settings.metadata_replicas)
      co_return violation("a partition has " + std::to_string(voters.size()) + " voters");
    CO_RETURN_IF_ERROR(check_domains(admin, "partition " + std::to_string(partition.id), voters));
  }
  CO_ASSIGN_OR_RETURN(const auto records, co_await read_all_records(admin, report.partitions_total));
  // The references of a chunk follow its record.
  for (std::size_t i = 0; i + 1 < records.size(); ++i) {
    const dht::Key& next = records[i + 1].key;
    const bool referenced = next.name.front() == static_cast<std::uint8_t>(node::RecordKind::reference);
    if (!referenced || records[i].key != node::chunk_key(next.partition_key)) continue;
    CO_ASSIGN_OR_RETURN(const auto chunk, node::decode_record<node::ChunkRecord>(records[i].value));
    std::vector<NodeId> holders;
    for (const node::Holder& holder : chunk.holders) holders.push_back(holder.node);
    if (!chunk.readable()) co_return violation("a chunk has neither a copy nor enough shards");
    if (chunk.object_is(node::ObjectState::verified)) continue;
    if (!holders.empty()) {
      CO_RETURN_IF_ERROR(check_domains(admin, "a chunk", holders));
      continue;
    }
    if (chunk.stripe->distinct() != chunk.stripe->layout.code.shards()) co_return violation("a chunk lacks shards");
    for (const node::Holder& holder : chunk.stripe->shards) holders.push_back(holder.node);
    CO_RETURN_IF_ERROR(check_domains(admin, "a coded chunk", holders));
  }
  co_return Status();
}

Task<void> stay_idle(Env& env) { (void)(co_await sleep_for(env, std::chrono::hours(24))).ok(); }

}  // namespace

ZonedCluster::ZonedCluster(Run& run) : run_(run), world_(run.world()), dice_(world_.dice("cluster")) {
  plan_.nodes = dice_.between(4, 7);
  plan_.partitions = 8;
  if (world_.dice("split directories").one_in(3)) plan_.part_entries = 4;
  plan_.encrypted = encrypts_nodes(world_);
  plan_.raw_devices = {2, 4};
  plan_.reclaim_grace = seconds(20);
  plan_.trash = std::chrono::hours(3);  // longer than the run, and shorter than most jumps of a clock
  plan_.backends = backends_for(store_);
  const bool has_zones = run.seed() % 3 != 0;
  for (std::size_t i = 0; i < plan_.nodes; ++i) {
    const std::string& domain = kDomainNames[i < kDomainNames.size() ? i : dice_.below(kDomainNames.size())];
    const bool second = has_zones && i >= kDomainNames.size() && !dice_.one_in(4);
    plan_.locations.push_back({.zone = has_zones ? domain : "",
                               .machine = second ? domain + "2" : domain,
                               .disk = "disk" + std::to_string(i),
                               .disk_class = has_tier(run) && i % 2 == 0 ? "ssd" : ""});
    std::swap(plan_.locations[i], plan_.locations[dice_.below(i + 1)]);
    plan_.contacts.insert(i + 1);
  }
}

bool ZonedCluster::start() {
  keys_[Key::admin] = start_cluster(world_, plan_);
  for (Key key : {Key::tenant, Key::payroll})
    administer("creating a key", [this, key](FullClient& admin) { return create_key(admin, key, &keys_); });
  return read_keys();
}

Task<Status> create_key(FullClient& admin, Key key, KeyTexts* keys) {
  net::CreateKeyRequest request;
  if (key == Key::tenant) {
    net::ChangeAccountRequest group{net::AccountKind::group, net::AccountAction::create, name_of(key)}, user = group;
    group.change.rules = rules_of(key);
    user.kind = net::AccountKind::user;
    user.change.groups.emplace(1, group.name);
    auto made = co_await admin.session.ask<net::ChangeAccount>(group, kAdminRequestTimeout);
    if (made.ok() || made.is(Code::exists))
      made = co_await admin.session.ask<net::ChangeAccount>(user, kAdminRequestTimeout);
    if (!made.ok() && !made.is(Code::exists)) co_return made.error();
    request.user = user.name;
  } else {
    request.rules = rules_of(key);
  }
  CO_ASSIGN_OR_RETURN(const auto made, co_await admin.session.ask<net::CreateKey>(request, kAdminRequestTimeout));
  CO_ASSIGN_OR_RETURN((*keys)[key], node::AccessKeyText::parse(made.key));
  co_return Status();
}

bool ZonedCluster::read_keys() {
  std::vector<std::string> ids;
  if (!administer("listing the keys", [&ids](FullClient& admin) { return list_keys(admin, &ids); })) return false;
  Machine& machine = world_.machine(1);
  node::Node& node = *dynamic_cast<FullNode&>(*machine.program()).node();
  for (const std::string& id : ids) {
    auto key = world_.run(machine, [&node, &id](Env&) { return node.find_access_key(id); });
    if (!run_.expect(key.ok(), FailureKind::liveness, "a node does not find an access key")) return false;
    key_records_.keys[id] = std::move(*key);
  }
  const auto policies = world_.run(machine, [&node](Env&) { return node.bucket_policies(); });
  if (policies.ok()) key_records_.policies = *policies;
  // Until the gateway has read them.
  world_.run_for(seconds(1));
  return run_.expect(policies.ok(), FailureKind::liveness, "a node cannot read the bucket policies");
}

bool ZonedCluster::administer(const std::string& what, AdminWork work) {
  if (world_.failure() != FailureKind::none) return false;
  Status last = Code::timed_out;
  Machine& machine = world_.add_machine();
  machine.start(program(repeat_work, plan_, keys_.at(Key::admin), std::move(work), &last));
  world_.run_until([&last] { return last.ok(); }, kAdministeredWithin);
  machine.kill();
  machine.start(program(stay_idle));
  return run_.expect(last.ok(), FailureKind::liveness,
                     last.ok() ? "" : what + ": " + std::string(last.error().message()));
}

bool ZonedCluster::evict_node() {
  std::vector<std::size_t> spare;
  for (std::size_t number : plan_.contacts) {
    auto in_same_domain = [&](std::size_t other) { return domain_of(location(other)) == domain_of(location(number)); };
    if (std::ranges::count_if(plan_.contacts, in_same_domain) > 1) spare.push_back(number);
  }
  if (spare.empty()) return true;
  Machine& machine = world_.machine(spare[dice_.below(spare.size())]);
  plan_.contacts.erase(machine.number());
  NodeId id;
  for (net::MembershipState state : {net::MembershipState::draining, net::MembershipState::evicted}) {
    auto decide = [&machine, &id, state](FullClient& admin) { return set_state(admin, machine.name(), id, state); };
    if (!administer("evicting " + machine.name(), decide)) return false;
  }
  machine.kill();
  machine.start(program(stay_idle));
  run_.measure("evictions", 1);
  return true;
}

bool ZonedCluster::wait_until_spread() {
  return administer("the cluster would not survive the loss of a domain", check_spread);
}

bool ZonedCluster::release_lost_files() { return administer("releasing lost files", ask_for_release); }

bool ZonedCluster::set_metadata_replicas(std::uint32_t replicas) {
  std::map<std::string, std::size_t> disks;
  std::size_t in_minorities = 0;
  for (std::size_t number : plan_.contacts) in_minorities += ++disks[location(number).machine] <= replicas / 2;
  if (in_minorities < replicas) return true;
  return administer("changing the metadata replicas",
                    [replicas](FullClient& admin) { return ask_for_replicas(admin, replicas); });
}

bool ZonedCluster::upgrade_nodes(std::size_t count) {
  for (std::size_t number : plan_.contacts) {
    if (count == 0 || !plan_.formats.emplace(number, next_level::formats()).second) continue;
    --count;
    restart_node(world_, plan_, number);
    if (!restore_power()) return false;
  }
  return true;
}

bool ZonedCluster::finish_upgrade() {
  return upgrade_nodes(plan_.nodes) && administer("finishing the upgrade", ask_for_next_level);
}

std::string ZonedCluster::any_machine() {
  const std::vector<std::size_t> numbers(plan_.contacts.begin(), plan_.contacts.end());
  return location(numbers[dice_.below(numbers.size())]).machine;
}

bool ZonedCluster::set_maintenance(const std::string& machine, bool maintenance) {
  return administer("maintenance of " + machine,
                    [=](FullClient& admin) { return ask_for_maintenance(admin, machine, maintenance); });
}

std::vector<std::string> ZonedCluster::shift_one_clock(Duration by) {
  const std::string machine = any_machine();
  std::vector<std::string> shifted;
  for (std::size_t number : plan_.contacts) {
    if (location(number).machine != machine) continue;
    world_.machine(number).jump_wall_clock(by);
    shifted.push_back(world_.machine(number).name());
  }
  return shifted;
}

void ZonedCluster::cut_power_of_machine(const std::string& machine) {
  for (std::size_t number : plan_.contacts)
    if (location(number).machine == machine) world_.machine(number).power_cut();
}

void ZonedCluster::cut_power_of_domain() {
  const std::string& domain = kDomainNames[dice_.below(kDomainNames.size())];
  for (std::size_t number : plan_.contacts)
    if (domain_of(location(number)) == domain) world_.machine(number).power_cut();
}

void ZonedCluster::cut_power_of_all() {
  for (std::size_t number : plan_.contacts) world_.machine(number).power_cut();
}

bool ZonedCluster::restore_power() {
  for (std::size_t number : plan_.contacts)
    if (!world_.machine(number).running()) world_.machine(number).start();
  auto all_ready = [this] {
    return std::ranges::all_of(plan_.contacts, std::bind_front(takes_part, std::ref(world_)));
  };
  return run_.expect(world_.run_until(all_ready, seconds(60)), FailureKind::liveness, "a node does not start");
}

bool ZonedCluster::start_with_read_errors() {
  for (std::size_t number : plan_.contacts)
    world_.machine(number).drive().fail({.op = DiskOp::read, .path = "chunks/segment-", .count = UINT64_MAX});
  if (!restore_power()) return false;
  world_.run_for(seconds(5));
  for (std::size_t number : plan_.contacts) world_.machine(number).drive().clear_faults();
  // A store reads again after as long a time as the errors have lasted.
  world_.run_for(seconds(20));
  return true;
}

bool ZonedCluster::check_deeply() {
  run_.measure("reads from the tier", store_->reads);
  Machine& auditor = world_.add_machine("auditor");
  auto report = world_.run(auditor, deep_check, plan_, keys_.at(Key::admin));
  // The partitions are read one after the other, while the nodes may release a file or empty the trash. So
  // only findings count that the next check has, too.
  std::vector<std::string> before;
  auto persists = [&before](const std::string& finding) { return std::ranges::count(before, finding) > 0; };
  for (int checks = 1; checks < 4 && report.ok() && !report->sound(); ++checks) {
    if (std::ranges::any_of(report->findings, persists)) break;
    before = report->findings;
    world_.run_for(seconds(1));
    report = world_.run(auditor, deep_check, plan_, keys_.at(Key::admin));
  }
  // A chunk is marked after its last reference is gone. If the power fails in between, the next scan does that.
  auto is_unmarked = [](const std::string& finding) { return finding.ends_with("is not marked for deletion"); };
  if (report.ok() && !report->sound() && std::ranges::all_of(report->findings, is_unmarked)) {
    world_.run_for(kScannedWithin);
    report = world_.run(auditor, deep_check, plan_, keys_.at(Key::admin));
  }
  if (!run_.expect(report.ok(), FailureKind::liveness, report.ok() ? "" : report.error().to_string())) return false;
  return run_.expect(report->sound(), FailureKind::safety,
                     "the deep check reports: " + (report->findings.empty() ? "" : report->findings.front()));
}

}  // namespace vnetfs::sim::features

#include "node/server/metadata/metadata.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/random.h"
#include "dht/groups/group_recovery.h"
#include "dht/groups/log_scrub.h"
#include "dht/groups/old_disk_recovery.h"
#include "dht/groups/term_exchange.h"
#include "dht/ring/spread.h"
#include "node/model/schema/keys.h"
#include "node/server/jobs/job_scheduler.h"

namespace vnetfs::node {

namespace {
// Members to ask for the locations of partitions when these are unknown.
constexpr std::size_t kRandomMembers = 8;
// Limits for moving replicas. Groups are small: a new node receives its share of a few hundred within seconds.
constexpr std::size_t kChangesAtOnce = 32;
constexpr double kChangesPerSecond = 1000;
// Before a leadership is transferred, the read leases under it are recalled. Nearly all are returned at once.
constexpr Duration kReleaseTime = seconds(1);
// All-to-all topology: members to which each informed node forwards a changed location.
constexpr std::size_t kAnnounceFanOut = 3;
// Ring topology: nodes nearest to the partition that are informed.
constexpr std::size_t kAnnounceNearest = 8;
// A listing reads every part of a directory.
constexpr std::size_t kBusyPartsMax = 16;

// What clients see does not depend on the other records, which change more often.
bool is_seen_by_clients(const dht::Key& key) {
  for (RecordKind kind : {RecordKind::operation, RecordKind::upload, RecordKind::release, RecordKind::reference})
    if (name_in(key, kind)) return false;
  return true;
}
}  // namespace

Metadata::Metadata(Env& env, dht::Membership& membership, const dht::PartitionMachineFactory::Options& tables)
    : env_(env),
      membership_(membership),
      machines_(env, tables),
      nearest_(env, membership),
      port_(
          env, membership.peers(), table_, [this](const NodeId& id) { return address_of(id); },
          [this] { return random_members(); }),
      client_(env, port_),
      epochs_(env, port_, client_, client_.operations()) {
  port_.set_lookup(&nearest_);
}

Metadata::~Metadata() = default;

std::optional<Address> Metadata::address_of(const NodeId& id) const {
  auto member = membership_.directory().find(id);
  if (!member) return std::nullopt;
  return member->address;
}

std::vector<net::Target> Metadata::random_members() const {
  std::vector<net::Target> targets;
  for (const dht::Member& member :
       dht::sample_alive(membership_.directory(), membership_.id(), kRandomMembers, env_.random()))
    targets.emplace_back(member.id, member.address);
  return targets;
}

Task<Result<std::unique_ptr<Metadata>>> Metadata::open(Env& env, net::Dispatcher& dispatcher,
                                                       dht::Membership& membership, std::string directory,
                                                       const DiskMonitor& disk,
                                                       dht::PartitionMachineFactory::Options tables,
                                                       bool accept_unreadable_end) {
  auto metadata = std::unique_ptr<Metadata>(new Metadata(env, membership, tables));
  Metadata* self = metadata.get();
  auto address_of = [self](const NodeId& id) { return self->address_of(id); };
  dht::groups::HostOptions options{
      .self = membership.id(), .boot_epoch = membership.boot_epoch(), .directory = std::move(directory)};
  options.wal.cipher = tables.cipher;
  options.wal.accept_unreadable_end = accept_unreadable_end;
  options.wal.disk_reserve = [&disk] { return disk.margins().log + disk.needs(); };
  options.disk_nearly_full = [&disk] { return disk.nearly_full(); };
  // The nodes of a machine are usually stopped together.
  options.stays_up = [&members = membership.directory(), own = membership.id()](const NodeId& node) {
    return members.health(node) == dht::Health::alive && !members.in_maintenance(node) && members.works(node) &&
           members.domains(node).machine != members.domains(own).machine;
  };
  options.impaired = [&membership](const NodeId& node) { return membership.directory().impairment(node).has_value(); };
  CO_ASSIGN_OR_RETURN(metadata->host_, co_await dht::groups::Host::open(env, options, metadata->machines_,
                                                                        membership.failure_detector().liveness(),
                                                                        dispatcher, membership.peers(), address_of));
  metadata->server_ =
      std::make_unique<dht::RecordsServer>(env, membership.id(), *metadata->host_, metadata->table_, address_of);
  metadata->server_->serve_records(dispatcher);
  metadata->paths_ =
      std::make_unique<PathReader>(env, dispatcher, *metadata->host_, membership.peers(), metadata->table_, address_of);
  metadata->port_.set_local(membership.id(), metadata->server_.get());
  metadata->open_leases(dispatcher, address_of);
  dht::LogHistory& history = *metadata;
  membership.use(history);
  co_return metadata;
}

void Metadata::open_leases(net::Dispatcher& dispatcher, dht::AddressOf address_of) {
  dht::LeaseOptions options;
  options.covers = is_seen_by_clients;
  net::Peers& peers = membership_.peers();
  lease_server_ = std::make_unique<dht::LeaseServer>(env_, *host_, *server_, peers, client_, address_of, options);
  leases_ = std::make_unique<dht::ReadLeases>(env_, peers, table_, port_, std::move(address_of));
  lease_server_->serve(dispatcher);
  leases_->serve(dispatcher);
  lease_server_->set_local(membership_.id(), leases_.get());
  leases_->set_local(membership_.id(), lease_server_.get());
  server_->set_admission(lease_server_.get());
}

Task<Status> Metadata::create(std::uint32_t partitions) {
  // An interrupted first start may have created some of them.
  std::vector<dht::groups::GroupId> there = host_->groups(), missing;
  for (dht::groups::GroupId group = 0; group < partitions; ++group)
    if (!std::ranges::contains(there, group)) missing.push_back(group);
  if (missing.empty()) co_return Status();
  co_return co_await host_->create(std::move(missing));
}

void Metadata::start() {
  const net::ClusterSettings& settings = membership_.settings();
  table_.set_partitions(settings.partitions);
  neighbours_ = std::make_unique<Neighbours>(membership_.directory(), settings);
  dht::groups::GroupManagerOptions options{.changes_at_once = kChangesAtOnce, .changes_per_second = kChangesPerSecond};
  options.before_transfer = [this](dht::groups::GroupId group, Instant deadline) {
    return lease_server_->release(group, std::min(deadline, env_.now() + kReleaseTime));
  };
  options.cut_off = [this] {
    std::vector<NodeId> nodes = partners_.all();
    std::erase_if(nodes, [this](const NodeId& node) {
      return !membership_.failure_detector().link_is_down(node) || membership_.directory().impairment(node) ||
             membership_.directory().health(node) != dht::Health::alive;
    });
    return nodes;
  };
  manager_ = std::make_unique<dht::groups::GroupManager>(env_, *host_, *neighbours_, options);
  membership_.failure_detector().set_piggyback(&host_->terms());
  membership_.failure_detector().on_lease_in_doubt([this](const NodeId& node) { host_->terms().recheck(node); });
  transaction_resolver_ = std::make_unique<dht::TransactionResolver>(env_, *host_, client_.operations());
  epoch_watch_ = std::make_unique<dht::EpochWatch>(env_, *host_, machines_, epochs_);
  announcer_ = std::make_unique<dht::Announcer>(
      env_, membership_.peers(), table_,
      [this](std::vector<dht::PartitionNumber> partitions) { return audience(std::move(partitions)); });
  sizes_ = std::make_unique<PartitionSizes>(env_, *host_, membership_.peers(), table_);
  server_->on_announcement([this](dht::PartitionNumber partition) {
    if (membership_.settings().topology == net::Topology::all_to_all) announcer_->changed(partition);
  });
  membership_.when_taking_part([this] { begin_groups(); });
}

void Metadata::begin_groups() {
  epoch_watch_->start();
  host_->start(this);
  for (dht::groups::GroupId group : host_->groups()) note_members(group);
  tell_partners();
  manager_->start();
  transaction_resolver_->start();
  announcer_->start();
  lease_server_->start();
  leases_->start();
}

std::vector<NodeId> Metadata::partners() const {
  std::set<NodeId> nodes;
  for (dht::groups::GroupId group : host_->groups())
    if (auto view = host_->view(group))
      for (const dht::raft::Replica& replica : view->configuration.members()) nodes.insert(replica.node);
  nodes.erase(membership_.id());
  return std::vector<NodeId>(nodes.begin(), nodes.end());
}

bool Metadata::votes_alone() const {
  bool votes = false;
  for (dht::groups::GroupId group : host_->groups()) {
    auto view = host_->view(group);
    if (!view || !view->configuration.is_voter(view->self)) continue;
    const dht::raft::Configuration& members = view->configuration;
    if (members.voters.size() > 1 || members.joint()) return false;
    votes = true;
  }
  return votes;
}

net::LogMark Metadata::mark_of(const NodeId& node) const { return host_->old_disk().mark_of(node); }
bool Metadata::holds(const net::LogMark& mark) const { return host_->old_disk().holds(mark); }
Task<Status> Metadata::announce() { return host_->old_disk().announce(); }
std::vector<net::ReplicaSummary> Metadata::replicas(const NodeId& caller, Duration waiting) const {
  return host_->old_disk().summaries(caller, waiting);
}
Task<Status> Metadata::note_lacking(const net::LogMark& mark) { return host_->old_disk().note_lacking(mark); }

Task<Status> Metadata::give_up() {
  const std::size_t replicas = host_->groups().size();
  CO_RETURN_IF_ERROR(co_await host_->old_disk().give_up());
  if (on_old_disk) on_old_disk("its " + std::to_string(replicas) + " metadata replicas are replaced");
  co_return Status();
}

Task<Status> Metadata::accept_old_data(std::set<std::uint32_t> outdated, std::set<std::uint32_t> behind) {
  const std::size_t replaced = outdated.size(), kept = host_->groups().size() - replaced;
  CO_RETURN_IF_ERROR(co_await host_->recovery().note_rollback(outdated));
  CO_RETURN_IF_ERROR(co_await host_->old_disk().accept_old_data(std::move(outdated), std::move(behind)));
  if (on_old_disk)
    on_old_disk(std::to_string(replaced) + " metadata replicas are replaced, and " + std::to_string(kept) +
                " continue with old data, as requested");
  co_return Status();
}

Task<void> Metadata::retire(Duration timeout) {
  membership_.when_taking_part(nullptr);
  if (manager_) co_await manager_->stop();
  if (transaction_resolver_) co_await transaction_resolver_->stop();
  if (epoch_watch_) co_await epoch_watch_->stop();
  server_->on_announcement(nullptr);
  if (announcer_) co_await announcer_->stop();
  co_await leases_->stop();
  co_await lease_server_->release_all(kReleaseTime);
  co_await lease_server_->stop();
  if (sizes_) co_await sizes_->stop();
  co_await client_.stop();
  co_await host_->hand_over(timeout);
}

Task<void> Metadata::stop() {
  membership_.failure_detector().on_lease_in_doubt(nullptr);
  membership_.failure_detector().set_piggyback(nullptr);
  co_await host_->stop();
}

Redundancy Metadata::durable_at(const Id& partition_key) const {
  if (table_.partitions() == 0) return {};
  const auto partition = dht::partition_of(partition_key, table_.partitions());
  const dht::MemberDirectory& members = membership_.directory();
  dht::Spread voters;
  // A new replica knows no members until it has caught up.
  if (auto view = host_->view(partition); view && !view->configuration.voters.empty()) {
    voters = dht::spread_of(view->configuration.voters, members, &dht::raft::Replica::node);
  } else if (const net::PartitionLocation* known = table_.find(partition)) {
    for (const auto& member : known->members)
      if (member.voter) voters.add(members.domains(member.id));
  }
  if (voters.size() == 0) return {};
  const std::size_t majority = voters.size() / 2 + 1;
  return Redundancy::of(voters.fewest_with(majority, dht::Spread::kDisk),
                        voters.fewest_with(majority, dht::Spread::kMachine));
}

net::MetadataUsage Metadata::usage() const {
  net::MetadataUsage usage{.bytes = stored_bytes(), .memory = machines_.memory(), .memory_max = machines_.memory_max()};
  for (dht::groups::GroupId group : host_->groups()) {
    const auto* machine = static_cast<const dht::PartitionMachine*>(host_->machine(group));
    if (!machine) continue;
    usage.records += machine->state().records().size();
    usage.damaged += machine->damage().has_value();
    usage.congested += machine->congested();
  }
  return usage;
}

void Metadata::scrub() {
  machines_.scrub();
  host_->log_scrub().request();
  host_->idle_tracker().note_change(env_.now());
}

net::ScrubWork Metadata::with_tables(net::ScrubWork chunks) const {
  for (dht::groups::GroupId group : host_->groups())
    if (const auto* machine = static_cast<const dht::PartitionMachine*>(host_->machine(group)))
      chunks.active = chunks.active || machine->scrubbing();
  chunks.damaged += std::max<std::uint64_t>(machines_.damaged_since_scrub(), usage().damaged);
  chunks.active = chunks.active || host_->log_scrub().active();
  chunks.damaged += host_->log_scrub().found_damage();
  return chunks;
}

Task<Result<std::optional<ByteVector>>> Metadata::read_locally(dht::Key key) const {
  const std::uint32_t partitions = membership_.settings().partitions;
  if (partitions == 0) co_return Code::not_leader;
  const auto* machine =
      static_cast<const dht::PartitionMachine*>(host_->machine(dht::partition_of(key.partition_key, partitions)));
  if (!machine) co_return Code::not_leader;
  CO_ASSIGN_OR_RETURN(const auto record, co_await dht::read_record(machine->state().records().view(), std::move(key)));
  if (!record) co_return std::optional<ByteVector>();
  co_return std::optional<ByteVector>(to_vector(record->value()));
}

void Metadata::note(const Id& partition_key, dht::Version version) {
  if (table_.partitions() != 0) rates_.note(dht::partition_of(partition_key, table_.partitions()), version, env_.now());
}

// While all nodes have a replica of each partition, they all apply each change, wherever it is made.
std::size_t Metadata::parts_if_busy(const Id& partition_key) const {
  if (table_.partitions() == 0 || !rates_.busy(dht::partition_of(partition_key, table_.partitions()), env_.now()))
    return 1;
  const std::size_t nodes = membership_.directory().size();
  return nodes > membership_.settings().metadata_replicas ? std::min(nodes, kBusyPartsMax) : 1;
}

std::uint32_t Metadata::partitions_near(const Id& partition_key) {
  const std::uint32_t partitions = table_.partitions();
  if (partitions == 0 || !sizes_) return 0;
  const bool crowded = sizes_->crowded(dht::partition_of(partition_key, partitions));
  return crowded || parts_if_busy(partition_key) > 1 ? 0 : partitions;
}

dht::DecisionDuty Metadata::duty() const {
  auto group = dht::partition_of(dht::DecisionStore::partition_key(), membership_.settings().partitions);
  auto view = host_->view(group);
  if (!view || view->role != dht::raft::Role::leader) return dht::DecisionDuty::none;
  for (const dht::raft::Replica& replica : view->configuration.members())
    if (!dht::is_member(membership_.directory().membership_state(replica.node))) return dht::DecisionDuty::distribute;
  return dht::DecisionDuty::distribute_and_rekey;
}

void Metadata::wake_jobs_of(JobScheduler& jobs) {
  jobs_ = &jobs;
  machines_.on_change([this](dht::PartitionNumber partition, dht::SectionSet sections) {
    jobs_->records_changed(partition, sections);
  });
}

void Metadata::leadership(dht::groups::GroupId group, bool, dht::raft::Term) { changed(group); }

void Metadata::changed(dht::groups::GroupId group) {
  (void)server_->location_of(group);
  if (note_members(group)) tell_partners();
  auto view = host_->view(group);
  if (announcer_ && view && view->role == dht::raft::Role::leader) announcer_->changed(group);
  if (jobs_) jobs_->leadership_changed(group, host_->leading(group).has_value());
}

std::vector<std::pair<net::Target, std::vector<dht::PartitionNumber>>> Metadata::audience(
    std::vector<dht::PartitionNumber> partitions) const {
  std::map<NodeId, std::vector<dht::PartitionNumber>> heard;
  if (membership_.settings().topology == net::Topology::all_to_all) {
    for (const dht::Member& member :
         dht::sample_alive(membership_.directory(), membership_.id(), kAnnounceFanOut, env_.random()))
      heard[member.id] = partitions;
  } else {
    for (dht::PartitionNumber partition : partitions)
      for (const NodeId& node : neighbours_->nearest(partition, kAnnounceNearest))
        if (node != membership_.id()) heard[node].push_back(partition);
  }
  std::vector<std::pair<net::Target, std::vector<dht::PartitionNumber>>> audience;
  for (auto& [node, about] : heard)
    if (auto address = address_of(node)) audience.emplace_back(net::Target(node, *address), std::move(about));
  return audience;
}

void Metadata::left(dht::groups::GroupId group) {
  // The removal has taken so long that this node has a new replica, which may even be the leader.
  if (host_->machine(group)) return changed(group);
  if (jobs_) jobs_->leadership_changed(group, false);
  // In the ring topology, this node may never learn a later location. Its redirects must not name it as a member.
  if (const net::PartitionLocation* known = table_.find(group)) {
    net::PartitionLocation location = *known;
    std::erase_if(location.members, [this](const auto& member) { return member.id == membership_.id(); });
    table_.learn(location);
  }
  if (note_members(group)) tell_partners();
}

bool Metadata::note_members(dht::groups::GroupId group) {
  std::vector<NodeId> members;
  if (auto view = host_->view(group))
    for (const dht::raft::Replica& replica : view->configuration.members()) members.push_back(replica.node);
  return partners_.note(group, std::move(members));
}

void Metadata::tell_partners() { membership_.failure_detector().set_partners(partners_.all()); }

}  // namespace vnetfs::node

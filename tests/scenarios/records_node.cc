#include "tests/scenarios/records_node.h"

#include <algorithm>

#include "base/hash.h"
#include "base/log.h"
#include "dht/groups/term_exchange.h"

namespace vnetfs::sim {

namespace {

constexpr std::uint16_t kRecordsPort = 7400;

net::Secret records_secret(const RecordsSetup& shared) {
  Dice dice(shared.world->seed(), "records secret");
  return net::Secret::random(dice);
}

ClusterId records_cluster(const RecordsSetup& shared) {
  return sha256(as_bytes("records " + std::to_string(shared.world->seed())));
}

net::LocalEndpoint local_end_of(const RecordsSetup& shared, std::size_t number, std::uint64_t boot_epoch) {
  net::LocalEndpoint local;
  local.identity = shared.identity(number);
  local.transport = net::Transport::plain;
  local.boot_epoch = boot_epoch;
  return local;
}

dht::FailureDetectorOptions beats_of(const RecordsSetup& shared, std::size_t number) {
  dht::FailureDetectorOptions options;
  options.self = shared.id(number);
  return options;
}

dht::AddressOf addresses_of(const RecordsSetup& shared) {
  return [&shared](const NodeId& node) { return shared.address_of(node); };
}

dht::RemotePartitionClient::KnownNodes all_nodes_of(const RecordsSetup& shared) {
  return [&shared] {
    std::vector<net::Target> known;
    for (std::size_t node = 1; node <= shared.nodes; ++node) known.push_back(shared.target(node));
    return known;
  };
}

}  // namespace

net::Identity RecordsSetup::identity(std::size_t number) const {
  Dice dice(world->seed(), "records identity", number);
  return net::Identity::generate(dice);
}

NodeId RecordsSetup::id(std::size_t number) const {
  auto known = ids.find(number);
  if (known == ids.end()) known = ids.emplace(number, identity(number).id()).first;
  return known->second;
}

net::Target RecordsSetup::target(std::size_t number) const {
  return net::Target(id(number), world->machine(number).address(kRecordsPort));
}

std::optional<Address> RecordsSetup::address_of(const NodeId& node) const {
  for (std::size_t number = 1; number <= nodes; ++number)
    if (id(number) == node) return world->machine(number).address(kRecordsPort);
  return std::nullopt;
}

RecordsEndpoint::RecordsEndpoint(Env& env, const RecordsSetup& shared, std::size_t number, std::uint64_t boot_epoch)
    : credentials(records_cluster(shared), records_secret(shared)),
      handshaker(env.random(), local_end_of(shared, number, boot_epoch), credentials, net::PresentedCredential()),
      net_context(env, dispatcher),
      peers(net_context, handshaker) {}

RecordsNode::RecordsNode(Env& env, RecordsSetup& shared, std::size_t number, std::uint64_t boot_epoch)
    : env_(env),
      shared_(shared),
      number_(number),
      boot_epoch_(boot_epoch),
      end_(env, shared, number, boot_epoch),
      server_(end_.net_context, end_.handshaker),
      failure_detector_(env, end_.peers, end_.dispatcher, directory_, beats_of(shared, number)),
      machines_(env),
      table_(shared.partitions),
      port_(env, end_.peers, table_, addresses_of(shared), all_nodes_of(shared)),
      client_(env, port_),
      moments_(env, port_, client_, client_.operations()),
      ending_(env.loop()),
      tasks_(env.loop()) {
  fill_directory();
}

void RecordsNode::fill_directory() {
  for (std::size_t number = 1; number <= shared_.nodes; ++number) {
    dht::Member member;
    member.id = shared_.id(number);
    member.address = shared_.target(number).address;
    member.boot_epoch = number == number_ ? boot_epoch_ : 1;
    member.decision_version = 1;
    member.state = dht::MembershipState::active;
    member.capacity = kGiB;
    CHECK(directory_.merge(member).ok());
  }
}

Task<void> RecordsNode::run() {
  dht::groups::HostOptions options;
  options.self = shared_.id(number_);
  options.boot_epoch = boot_epoch_;
  options.directory = "meta";
  options.checkpoint_bytes = shared_.checkpoint_bytes;
  options.wal.segment_bytes = 1 * kMiB;
  options.wal.group_bytes = 256 * kKiB;
  options.wal.live_segments_max = 64;
  if (shared_.short_log != 0) {
    options.checkpoint_bytes = 4 * kMiB;
    options.wal.segment_bytes = 128 * kKiB;
    options.wal.group_bytes = 32 * kKiB;
    options.wal.live_segments_max = shared_.short_log;
  }
  dht::AddressOf address_of = addresses_of(shared_);
  auto opened = co_await dht::groups::Host::open(env_, options, machines_, failure_detector_.liveness(),
                                                 end_.dispatcher, end_.peers, address_of);
  if (!opened.ok()) {
    if (!opened.is(Code::cancelled)) env_.fail_stop(opened.error().to_string());
    co_await failure_detector_.stop();
    co_await end_.peers.stop();
    co_return;
  }
  host_ = std::move(*opened);
  records_ = std::make_unique<dht::RecordsServer>(env_, *host_, machines_, table_, address_of);
  records_->serve_records(end_.dispatcher);
  port_.set_local(shared_.id(number_), records_.get());
  open_leases();
  transaction_resolver_ = std::make_unique<dht::TransactionResolver>(env_, *host_, client_.operations());
  failure_detector_.set_piggyback(&host_->terms());
  std::vector<NodeId> partners;
  for (std::size_t number = 1; number <= shared_.nodes; ++number)
    if (number != number_) partners.push_back(shared_.id(number));
  failure_detector_.set_partners(std::move(partners));
  failure_detector_.on_lease_in_doubt([this](const NodeId& node) { host_->terms().recheck(node); });
  end_.peers.on_down([this](const NodeId& node, const Error&) { failure_detector_.connection_down(node); });
  host_->start(nullptr);
  Address everywhere;
  everywhere.port = kRecordsPort;
  Status listening = server_.listen(everywhere);
  CHECK_MSG(listening.ok(), listening.error().to_string());
  failure_detector_.start();
  transaction_resolver_->start();
  lease_server_->start();
  leases_->start();
  started_ = env_.now();
  const dht::groups::PlacementView& near = *this;
  manager_ = std::make_unique<dht::groups::GroupManager>(env_, *host_, near, dht::groups::GroupManagerOptions());
  if (shared_.managed) manager_->start();
  if (number_ == 1) tasks_.spawn(grow());
  if (shared_.cached) tasks_.spawn(shared_.cached->caching_client(env_, client_, *leases_));
  if (shared_.transfers) tasks_.spawn(transfer_leaderships());
  bool asked = stopping_;
  if (!stopping_) asked = co_await ending_.wait();
  if (asked) co_await host_->hand_over(seconds(2));
  co_await tasks_.stop();
  co_await manager_->stop();
  co_await transaction_resolver_->stop();
  co_await moment_watch_->stop();
  co_await leases_->stop();
  co_await lease_server_->stop();
  co_await client_.stop(milliseconds(100));
  co_await server_.stop();
  failure_detector_.set_piggyback(nullptr);
  co_await failure_detector_.stop();
  co_await end_.peers.stop();
  co_await host_->stop();
}

Task<void> RecordsNode::stop() {
  stopping_ = true;
  ending_.wake();
  co_return;
}

std::size_t RecordsNode::moments_kept() const {
  std::size_t kept = 0;
  for (dht::groups::GroupId group : host_->groups())
    if (const auto* machine = static_cast<const dht::PartitionMachine*>(host_->machine(group)))
      kept += machine->state().moments().kept().size();
  return kept;
}

void RecordsNode::open_leases() {
  const NodeId self = shared_.id(number_);
  dht::AddressOf address_of = addresses_of(shared_);
  lease_server_ =
      std::make_unique<dht::LeaseServer>(env_, *host_, *records_, end_.peers, client_, address_of, shared_.leases);
  leases_ = std::make_unique<dht::ReadLeases>(env_, end_.peers, table_, port_, address_of);
  lease_server_->serve(end_.dispatcher);
  leases_->serve(end_.dispatcher);
  lease_server_->set_local(self, leases_.get());
  leases_->set_local(self, lease_server_.get());
  records_->set_admission(lease_server_.get());
  moment_watch_ = std::make_unique<dht::MomentWatch>(env_, *host_, machines_, moments_);
  moment_watch_->start();
}

Task<void> RecordsNode::transfer_leaderships() {
  while (true) {
    Status slept = co_await sleep_for(env_, milliseconds(1000 + env_.random().below(12000)));
    if (!slept.ok()) co_return;
    const std::vector<dht::groups::GroupId> led = host_->led();
    if (led.empty()) continue;
    const dht::groups::GroupId group = led[env_.random().below(led.size())];
    auto view = host_->view(group);
    if (!view) continue;
    const std::vector<dht::raft::Replica>& voters = view->configuration.voters;
    const NodeId to = voters[env_.random().below(voters.size())].node;
    Status moved = co_await host_->transfer(group, to, env_.now() + seconds(2));
    if (moved.is(Code::cancelled)) co_return;
  }
}

Task<void> RecordsNode::grow() {
  if (!shared_.created) {
    std::vector<dht::groups::GroupId> missing;
    for (std::uint32_t partition = 0; partition < shared_.partitions; ++partition)
      if (!host_->view(partition)) missing.push_back(partition);
    Status created = co_await host_->create(std::move(missing));
    if (!created.ok()) co_return;
    shared_.created = true;
  }
  if (shared_.managed) co_return;
  while (shared_.grown.size() < shared_.partitions) {
    for (std::uint32_t partition = 0; partition < shared_.partitions; ++partition) {
      if (shared_.grown.contains(partition)) continue;
      Status grown = co_await grow_one(partition);
      if (grown.ok()) shared_.grown.insert(partition);
    }
    Status slept = co_await sleep_for(env_, milliseconds(100));
    if (!slept.ok()) co_return;
  }
}

std::vector<NodeId> RecordsNode::owners(dht::groups::GroupId group, std::size_t count) const {
  const Id place = dht::partition_id(group, shared_.partitions);
  std::vector<NodeId> nodes;
  for (std::size_t number = 1; number <= shared_.nodes; ++number) {
    const Instant heard = std::max(failure_detector_.liveness().heard(shared_.id(number)), started_);
    if (number == number_ || env_.now() <= heard + shared_.rereplicate_after) nodes.push_back(shared_.id(number));
  }
  std::sort(nodes.begin(), nodes.end(), [&place](const NodeId& a, const NodeId& b) { return closer(place, a, b); });
  nodes.resize(std::min(nodes.size(), count));
  return nodes;
}

dht::groups::NodeAvailability RecordsNode::state(const NodeId& node) const {
  if (node == shared_.id(number_)) return dht::groups::NodeAvailability::available;
  const Instant heard = std::max(failure_detector_.liveness().heard(node), started_);
  return env_.now() > heard + seconds(2) ? dht::groups::NodeAvailability::unavailable
                                         : dht::groups::NodeAvailability::available;
}

Task<Status> RecordsNode::grow_one(std::uint32_t partition) {
  auto view = host_->view(partition);
  if (!view) co_return Code::not_found;
  const Instant deadline = env_.now() + seconds(5);
  for (std::size_t number = 1; number <= shared_.nodes && number <= 3; ++number) {
    const NodeId node = shared_.id(number);
    bool member = false;
    for (const dht::raft::Replica& replica : view->configuration.members()) member |= replica.node == node;
    if (!member) CO_RETURN_IF_ERROR(co_await host_->add_learner(partition, node, deadline));
  }
  view = host_->view(partition);
  dht::raft::Configuration target;
  target.voters = view->configuration.members();
  if (target.voters.size() < std::min<std::size_t>(3, shared_.nodes)) co_return Code::busy;
  if (view->configuration.voters.size() == target.voters.size()) co_return Status();
  co_return co_await host_->change(partition, target, deadline);
}

RecordsUser::RecordsUser(Env& env, RecordsSetup& shared, std::size_t number, RecordsWorkload& workload)
    : env_(env),
      shared_(shared),
      workload_(workload),
      end_(env, shared, 1000 + number, 1),
      port_(
          env, end_.peers, table_, [](const NodeId&) { return std::optional<Address>(); }, all_nodes_of(shared)),
      client_(env, port_),
      moments_(env, port_, client_, client_.operations()),
      ending_(env.loop()),
      tasks_(env.loop()) {}

Task<void> RecordsUser::run() {
  for (int i = 0; i < 2; ++i) tasks_.spawn(workload_.client(env_, client_));
  tasks_.spawn(workload_.transfer_client(env_, client_));
  if (shared_.moments) {
    tasks_.spawn(workload_.pairs_client(env_, client_));
    tasks_.spawn(workload_.moments_client(env_, client_, port_, moments_));
  }
  co_await ending_.wait();
  co_await tasks_.stop();
  co_await finish();
}

Task<void> RecordsUser::finish() {
  co_await client_.stop();
  co_await end_.peers.stop();
}

Task<void> RecordsUser::stop() {
  ending_.wake();
  co_return;
}

}  // namespace vnetfs::sim

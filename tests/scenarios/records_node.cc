#include "tests/scenarios/records_node.h"

#include <algorithm>

#include "base/hash.h"
#include "base/log.h"
#include "dht/groups/term_exchange.h"

namespace vnetfs::sim {

namespace {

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

RecordsNode::RecordsNode(Env& env, RecordsSetup& shared, std::size_t number, std::uint64_t boot_epoch)
    : RecordsMachines(env, shared.memory),
      RaftMember(env, shared, number, boot_epoch),
      shared_(shared),
      table_(shared.partitions),
      port_(env, end_.peers, table_, addresses_of(shared), all_nodes_of(shared)),
      client_(env, port_),
      epochs_(env, port_, client_, client_.operations()) {}

Task<Status> RecordsNode::open() {
  CO_RETURN_IF_ERROR(co_await open_host(machines_));
  records_ = std::make_unique<dht::RecordsServer>(env_, shared_.id(number_), *host_, table_, addresses_of(shared_));
  records_->serve_records(end_.dispatcher);
  port_.set_local(shared_.id(number_), records_.get());
  open_leases();
  transaction_resolver_ = std::make_unique<dht::TransactionResolver>(env_, *host_, client_.operations());
  start();
  transaction_resolver_->start();
  lease_server_->start();
  leases_->start();
  if (number_ == 1) tasks_.spawn(grow());
  if (shared_.cached) tasks_.spawn(shared_.cached->caching_client(env_, client_, *leases_));
  if (shared_.transfers) tasks_.spawn(transfer_leaderships());
  co_return Status();
}

Task<void> RecordsNode::stop_services() {
  co_await transaction_resolver_->stop();
  co_await epoch_watch_->stop();
  co_await leases_->stop();
  co_await lease_server_->stop();
  co_await client_.stop(milliseconds(100));
}

std::size_t RecordsNode::epochs_kept() const {
  std::size_t kept = 0;
  for (dht::groups::GroupId group : host_->groups())
    if (const auto* machine = static_cast<const dht::PartitionMachine*>(host_->machine(group)))
      kept += machine->state().epochs().retained().size();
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
  epoch_watch_ = std::make_unique<dht::EpochWatch>(env_, *host_, machines_, epochs_);
  epoch_watch_->start();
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
      epochs_(env, port_, client_, client_.operations()),
      ending_(env.loop()),
      tasks_(env.loop()) {}

Task<void> RecordsUser::run() {
  for (int i = 0; i < 2; ++i) tasks_.spawn(workload_.client(env_, client_));
  tasks_.spawn(workload_.transfer_client(env_, client_));
  if (shared_.epochs) {
    tasks_.spawn(workload_.pairs_client(env_, client_));
    tasks_.spawn(workload_.epochs_client(env_, client_, port_, epochs_));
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

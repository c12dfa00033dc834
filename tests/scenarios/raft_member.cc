#include "tests/scenarios/raft_member.h"

#include <algorithm>
#include "base/hash.h"
#include "dht/groups/term_exchange.h"

namespace vnetfs::sim {

namespace {
dht::FailureDetectorOptions heartbeat_options(const RaftCluster& cluster, std::size_t number) {
  dht::FailureDetectorOptions options;
  options.self = cluster.id(number);
  return options;
}
}  // namespace

RaftMember::RaftMember(Env& env, const RaftCluster& cluster, std::size_t number, std::uint64_t boot_epoch)
    : TestNode(env),
      number_(number),
      end_(env, cluster, number, boot_epoch),
      server_(end_.net_context, *end_.handshaker),
      failure_detector_(env, end_.peers, end_.dispatcher, directory_, heartbeat_options(cluster, number)),
      tasks_(env.loop()),
      cluster_(cluster),
      boot_epoch_(boot_epoch) {
  for (std::size_t other = 1; other <= cluster.nodes; ++other) {
    dht::Member member;
    member.id = cluster.id(other);
    member.address = *cluster.address_of(member.id);
    member.boot_epoch = other == number ? boot_epoch : 0;
    member.decision_version = 1;
    member.state = dht::MembershipState::active;
    member.capacity = 1;
    auto merged = directory_.merge(member);
    CHECK_MSG(merged.ok(), merged.error().to_string());
  }
  end_.peers.on_down([this](const NodeId& id, const Error&) { failure_detector_.connection_down(id); });
}

Task<Status> RaftMember::open_host(dht::groups::StateMachineFactory& machines) {
  dht::groups::HostOptions options;
  options.self = cluster_.id(number_);
  options.boot_epoch = boot_epoch_;
  options.directory = "meta";
  options.checkpoint_bytes = cluster_.checkpoint_bytes;
  options.wal.segment_bytes = 1 * kMiB;
  options.wal.group_bytes = 256 * kKiB;
  options.wal.live_segments_max = 64;
  if (cluster_.short_log != 0) {
    options.checkpoint_bytes = 4 * kMiB;
    options.wal.segment_bytes = 128 * kKiB;
    options.wal.group_bytes = 32 * kKiB;
    options.wal.live_segments_max = cluster_.short_log;
  }
  options.disk_nearly_full = [this] { return cluster_.disks_nearly_full; };
  auto address_of = [this](const NodeId& node) {
    return cluster_.muted == number_ ? std::nullopt : cluster_.address_of(node);
  };
  CO_ASSIGN_OR_RETURN(host_, co_await dht::groups::Host::open(env_, options, machines, failure_detector_.liveness(),
                                                              end_.dispatcher, end_.peers, address_of));
  co_return Status();
}

void RaftMember::start() {
  std::vector<NodeId> partners;
  for (std::size_t other = 1; other <= cluster_.nodes; ++other) partners.push_back(cluster_.id(other));
  failure_detector_.set_partners(std::move(partners));
  failure_detector_.set_piggyback(&host_->terms());
  failure_detector_.on_lease_in_doubt([this](const NodeId& id) { host_->terms().recheck(id); });
  failure_detector_.start();
  host_->start(nullptr);
  listen(server_);
  started_ = env_.now();
  const dht::groups::PlacementView& near = *this;
  manager_ = std::make_unique<dht::groups::GroupManager>(env_, *host_, near, cluster_.manager);
  if (cluster_.managed) manager_->start();
}

Task<void> RaftMember::close(bool orderly) {
  if (orderly) co_await host_->hand_over(seconds(2));
  co_await tasks_.stop();
  if (host_) {
    co_await manager_->stop();
    co_await stop_services();
  }
  co_await server_.stop();
  failure_detector_.set_piggyback(nullptr);
  co_await failure_detector_.stop();
  co_await end_.peers.stop();
  if (host_) co_await host_->stop();
}

std::vector<NodeId> RaftMember::owners(dht::groups::GroupId group, std::size_t count) const {
  const Id place = sha256(as_bytes("group " + std::to_string(group)));
  std::vector<NodeId> nodes;
  for (std::size_t number = 1; number <= cluster_.nodes; ++number) {
    const Instant heard = std::max(failure_detector_.liveness().heard(cluster_.id(number)), started_);
    if (number == number_ || env_.now() <= heard + cluster_.rereplicate_after) nodes.push_back(cluster_.id(number));
  }
  std::sort(nodes.begin(), nodes.end(), [&place](const NodeId& a, const NodeId& b) { return closer(place, a, b); });
  nodes.resize(std::min(nodes.size(), count));
  return nodes;
}

dht::groups::NodeAvailability RaftMember::state(const NodeId& node) const {
  if (node == cluster_.id(number_)) return dht::groups::NodeAvailability::available;
  Instant heard = std::max(failure_detector_.liveness().heard(node), started_);
  return env_.now() > heard + cluster_.unavailable_after ? dht::groups::NodeAvailability::unavailable
                                                         : dht::groups::NodeAvailability::available;
}

}  // namespace vnetfs::sim

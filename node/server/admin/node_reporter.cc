#include "node/server/admin/node_reporter.h"

#include <algorithm>

#include "net/typed_handlers.h"
#include "node/model/access/rights.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kDamagedGroupsNamed = 16;

// True for voters. During a change of the configuration only those of both the old and the new one count as voters.
bool votes(const dht::raft::Configuration& decided, const dht::raft::Replica& replica) {
  auto in = [&replica](const std::vector<dht::raft::Replica>& list) { return std::ranges::count(list, replica) > 0; };
  return in(decided.voters) && (!decided.joint() || in(decided.outgoing));
}
}  // namespace

NodeReporter::NodeReporter(Env& env, dht::Membership& membership, Metadata& metadata, ChunkStore& chunks,
                           const DiskMonitor& data_disk, const net::NodeLocation& location, std::string version)
    : env_(env),
      membership_(membership),
      metadata_(metadata),
      chunks_(chunks),
      data_disk_(data_disk),
      version_(std::move(version)),
      started_(env.now()) {
  Labels labels{{"id", membership.id().hex()},  {"name", node_name(membership.id(), location)},
                {"machine", location.machine},  {"zone", location.zone},
                {"class", location.disk_class}, {"version", version_}};
  env.metrics().gauge("vortex_node_info", "Always 1; the labels identify the node", std::move(labels)).set(1);
}

net::ListMembersResponse NodeReporter::members() const {
  net::ListMembersResponse response{.cluster = membership_.cluster(), .settings = membership_.settings()};
  const dht::MemberDirectory& directory = membership_.directory();
  directory.for_each([&](const dht::Member& member) {
    if (!dht::is_member(member.state)) return;
    response.members.push_back(member);
    if (directory.lost(member.id)) response.lost.push_back(member.id);
    if (const auto cause = directory.impairment(member.id)) response.impaired.push_back({member.id, *cause});
  });
  return response;
}

net::NodeReport NodeReporter::report() const {
  net::NodeReport report{.id = membership_.id(), .version = version_, .levels = membership_.levels()};
  report.uptime_s = static_cast<std::uint64_t>(to_seconds(env_.now() - started_));
  if (auto self = membership_.directory().find(membership_.id())) report.capacity = self->capacity;
  wal::values::ValueStoreStats stats = chunks_.stats();
  report.used = stats.live_bytes;
  const std::uint64_t left = report.capacity - std::min(report.capacity, report.used + metadata_.stored_bytes());
  report.disk_available = std::min(left, data_disk_.available_for_chunks());
  report.chunks = stats.values;
  report.chunks_damaged = stats.damaged;
  for (dht::groups::GroupId group : metadata_.host().groups()) {
    auto view = metadata_.host().view(group);
    if (!view) continue;
    ++report.groups;
    if (view->role == dht::raft::Role::leader) ++report.leads;
    report.metadata_bytes += view->state_bytes;
  }
  return report;
}

void NodeReporter::report_partitions(net::StatusReport& response) const {
  response.partitions_total = membership_.settings().partitions;
  dht::groups::Host& host = metadata_.host();
  for (dht::groups::GroupId group : host.groups()) {
    auto view = host.view(group);
    if (!view || view->role != dht::raft::Role::leader) continue;
    auto& report = response.partitions.emplace_back(net::PartitionReport{group, membership_.id(), view->term});
    report.applied = view->applied;
    const std::vector<dht::raft::Replica> lost = host.lost_members(group);
    for (const dht::raft::Replica& replica : view->configuration.members()) {
      report.members.push_back({replica.node, votes(view->decided, replica) && std::ranges::count(lost, replica) == 0});
      report.lag = std::max(report.lag, host.lag_of(group, replica).value_or(0));
    }
    const auto* machine = static_cast<const dht::PartitionMachine*>(host.machine(group));
    report.records = machine->state().records().size();
    report.bytes = machine->state().records().totals().bytes;
  }
}

void NodeReporter::report_old_disks(net::StatusReport& response) const {
  net::DamagedReplicas damaged{.node = membership_.id()};
  for (dht::groups::GroupId group : metadata_.host().groups()) {
    auto view = metadata_.host().view(group);
    const dht::groups::StateMachine* machine = metadata_.host().machine(group);
    if (!view || !(view->damaged || (machine && machine->damage()))) continue;
    ++damaged.count;
    if (view->stopped) ++damaged.stopped;
    if (damaged.groups.size() < kDamagedGroupsNamed) damaged.groups.push_back(group);
  }
  if (damaged.count > 0) response.damaged.push_back(std::move(damaged));
  response.waiting = membership_.start_check().waiting_nodes();
  // Nodes that are not dead are asked themselves: they may take part by now.
  std::erase_if(response.waiting, [this](const net::WaitingNode& waiting) {
    return waiting.node != membership_.id() && membership_.directory().health(waiting.node) != dht::Health::dead;
  });
}

void NodeReporter::serve(net::Dispatcher& dispatcher, StatusService& status) {
  dispatcher.on<net::ListMembers>(
      [this](net::RequestContext& context, net::ListMembersRequest&) -> Result<net::ListMembersResponse> {
        net::ListMembersResponse response = members();
        const auto* rights = dynamic_cast<const Rights*>(context.peer->rights.get());
        response.paced = rights && rights->identity().bytes_per_s != 0;
        return response;
      });
  status.provide(net::status::kNodes, [this](auto& all) { all.nodes.push_back(report()); });
  status.provide(net::status::kPartitions, std::bind_front(&NodeReporter::report_partitions, this));
  status.provide(net::status::kOldDisks, std::bind_front(&NodeReporter::report_old_disks, this));
}

}  // namespace vnetfs::node

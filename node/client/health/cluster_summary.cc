#include "node/client/health/cluster_summary.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "dht/partition/key_space.h"
#include "dht/ring/spread.h"
#include "node/client/health/assessment.h"
#include "node/client/remote/space_left.h"

namespace vnetfs::node {

namespace {

// By then, all replicas of a partition report that it has no leader.
constexpr std::uint64_t kLeaderLossNoticedS = 5;

void add(net::WorkReport& sum, const net::WorkReport& one) {
  sum.active = sum.active || one.active;
  sum.paused = sum.paused || one.paused;
  sum.done += one.done;
  sum.left += one.left;
  sum.bytes_done += one.bytes_done;
  sum.bytes_left += one.bytes_left;
  sum.rate_bytes += one.rate_bytes;
  if (sum.waits.empty()) sum.waits = one.waits;
}

void add(net::ChunkCounts& sum, const net::ChunkCounts& one) {
  sum.chunks += one.chunks;
  sum.condemned += one.condemned;
  sum.lost += one.lost;
  sum.given_up += one.given_up;
  sum.unavailable += one.unavailable;
  sum.endangered += one.endangered;
  sum.under += one.under;
  sum.misplaced += one.misplaced;
  sum.bytes += one.bytes;
  sum.coded += one.coded;
  sum.converting += one.converting;
  sum.uncodable += one.uncodable;
  sum.bytes_saved += one.bytes_saved;
  for (const net::TierCounts& tier : one.tiers) sum.add_tiered(tier);
}

void summarize_chunks(ClusterSummary& state) {
  std::size_t seen = 0;
  const std::uint64_t ring = ring_of(state.members).digest();
  for (const net::MaintenanceReport& node : state.maintenance) {
    // A leader that has not heard of a new member takes misplaced chunks for placed ones.
    if (node.ring == ring) seen += node.partitions_seen;
    add(state.counts, node.counts);
    state.under_peak += node.under_peak;
    add(state.repair, node.repair);
    add(state.rebalance, node.rebalance);
    add(state.conversion, node.conversion);
  }
  const std::size_t partitions = state.members.settings.partitions;
  state.partitions_unscanned = partitions > seen ? partitions - seen : 0;
  for (const net::ReplicationReport& node : state.replication) {
    state.below_policy += node.below_policy;
    state.copies_wanted = std::max(state.copies_wanted, node.copies_wanted);
    state.counted_s = std::max(state.counted_s, node.counted_ms / 1000);
    state.metadata_tolerates.lower_to(node.metadata);
    state.chunks_tolerate.lower_to(node.chunks);
    state.degraded_chunks_tolerate.lower_to(node.degraded);
    state.unreadable_records += node.unreadable;
  }
}

// Of each partition, the replica with the latest state counts. Those that another node leads are skipped.
void summarize_leaderless(ClusterSummary& state) {
  std::map<std::uint32_t, const net::LeaderlessPartition*> latest;
  std::map<std::uint32_t, std::size_t> voters;
  for (const net::ReplicationReport& node : state.replication)
    for (const net::LeaderlessPartition& partition : node.leaderless) {
      const net::LeaderlessPartition*& best = latest[partition.id];
      if (!best || partition.applied > best->applied) best = &partition;
      if (std::ranges::count(partition.voters, node.node) > 0) ++voters[partition.id];
    }
  for (const net::PartitionReport& led : state.partitions) latest.erase(led.id);
  state.leaderless.without_majority = state.without_leader - std::min(state.without_leader, latest.size());
  for (const auto& [id, partition] : latest) {
    ++state.leaderless.partitions;
    if (2 * voters[id] <= partition->voters.size() && partition->age_s >= kLeaderLossNoticedS)
      ++state.leaderless.without_majority;
    state.leaderless.age_s = std::max(state.leaderless.age_s, partition->age_s);
    if (!partition->counted) continue;
    ++state.leaderless.counted;
    add(state.leaderless.counts, partition->counts);
  }
}

void summarize_space(ClusterSummary& state) {
  std::set<NodeId> refusing;
  for (const net::DiskReport& disk : state.disks) {
    state.bytes_reclaimable += disk.bytes_dead + disk.bytes_condemned;
    state.bytes_metadata += disk.metadata.bytes;
    if (disk.nearly_full) refusing.insert(disk.node);
  }
  std::vector<net::NodeReport> nodes = state.nodes;
  for (net::NodeReport& node : nodes) {
    state.bytes_stored += node.used;
    state.bytes_capacity += node.capacity;
    if (refusing.contains(node.id)) node.disk_available = 0;
  }
  state.space = ClusterSpace(ring_of(state.members), nodes);
  state.bytes_left = state.space.left(state.default_policy()).on_disks;
}

void summarize_placement(ClusterSummary& state) {
  const net::ClusterSettings& settings = state.members.settings;
  const dht::Ring ring = ring_of(state.members);
  for (const net::PartitionReport& partition : state.partitions) {
    const std::vector<NodeId> owners =
        ring.metadata_owners(dht::partition_id(partition.id, settings.partitions), settings.metadata_replicas);
    for (const NodeId& owner : owners) ++state.owned[owner];
    std::vector<NodeId> members;
    for (const net::PartitionReplica& replica : partition.members) members.push_back(replica.node);
    if (!std::ranges::is_permutation(members, owners)) ++state.partitions_misplaced;
  }
}

void summarize(ClusterSummary& state) {
  std::set<NodeId> dead;
  std::set<std::uint64_t> disks;
  for (const net::Member& member : state.members.members) {
    ++state.nodes_total;
    disks.insert(member.domains().disk);
    if (member.health == net::Health::alive) ++state.nodes_alive;
    if (member.health == net::Health::dead) dead.insert(member.id);
  }
  const net::ClusterSettings& settings = state.members.settings;
  // Every node has a budget for its memory.
  auto is_hidden = [](const net::DiskReport& disk) { return disk.metadata.memory_max == 0; };
  state.totals_hidden = std::ranges::any_of(state.disks, is_hidden);
  std::size_t led = state.partitions.size();
  state.without_leader = settings.partitions > led ? settings.partitions - led : 0;
  if (state.without_leader > 0) state.metadata_tolerates = net::FailureTolerance{0, 0, 0};
  // A group has an odd number of voters, on different disks.
  std::size_t wanted = std::min<std::size_t>(settings.metadata_replicas, disks.size());
  if (wanted % 2 == 0 && wanted > 0) --wanted;
  auto votes = [&dead](const net::PartitionReplica& replica) { return replica.voter && !dead.contains(replica.node); };
  for (const net::PartitionReport& partition : state.partitions) {
    auto voters = std::ranges::count_if(partition.members, votes);
    if (static_cast<std::size_t>(voters) < wanted) ++state.short_of_replicas;
  }
}

net::FailureTolerance tolerance_without(const net::FailureTolerance& all, const dht::Spread& nodes) {
  auto left = [&nodes](std::size_t failures, dht::Spread::Level level) {
    return static_cast<std::uint8_t>(failures - std::min<std::size_t>(failures, nodes.distinct(level)));
  };
  return {left(all.disks, dht::Spread::kDisk), left(all.machines, dht::Spread::kMachine),
          left(all.zones, dht::Spread::kZone)};
}

}  // namespace

std::vector<SharedDevice> ClusterSummary::shared_devices() const {
  struct Users {
    MemberGroup nodes;
    std::set<std::uint64_t> machines, disks, chunk_disks;
  };
  std::map<std::tuple<std::uint64_t, std::uint64_t, std::string>, Users> by_device;
  for (const net::Member& member : members.members) {
    const auto report = std::ranges::find(disks, member.id, &net::DiskReport::node);
    if (report == disks.end()) continue;
    const net::FailureDomains domains = member.domains();
    const std::uint64_t scope = report->host == 0 || member.address.is_loopback() ? domains.machine : 0;
    for (const net::StorageReport* storage : {&report->chunk_storage, &report->metadata_storage})
      for (const std::string& device : storage->devices) {
        Users& users = by_device[{report->host, scope, device}];
        if (users.nodes.empty() || users.nodes.back() != &member) users.nodes.push_back(&member);
        users.machines.insert(domains.machine);
        users.disks.insert(domains.disk);
        if (storage == &report->chunk_storage) users.chunk_disks.insert(domains.disk);
      }
  }
  std::vector<SharedDevice> shared;
  for (const auto& [key, users] : by_device)
    if (users.disks.size() > 1)
      shared.push_back(
          {std::get<std::string>(key), users.nodes, users.chunk_disks.size() > 1, users.machines.size() > 1});
  // The members of a RAID count once.
  auto same = [](const SharedDevice& a, const SharedDevice& b) { return a.nodes == b.nodes && a.chunks == b.chunks; };
  shared.erase(std::unique(shared.begin(), shared.end(), same), shared.end());
  std::ranges::stable_sort(shared, {}, &SharedDevice::nodes);
  return shared;
}

net::FailureTolerance ClusterSummary::tolerates() const {
  // The leaders count on a node until it is confirmed dead. Of an impaired one they count the copies, but no votes.
  dht::Spread doubtful_voters, doubtful_holders;
  for (const net::Member& member : members.members) {
    const bool suspect = member.health == net::Health::suspect, impaired = members.impairment(member.id).has_value();
    if (suspect && !impaired) doubtful_voters.add(member.domains());
    if (suspect || (impaired && member.health == net::Health::alive)) doubtful_holders.add(member.domains());
  }
  net::FailureTolerance all = tolerance_without(metadata_tolerates, doubtful_voters);
  all.lower_to(tolerance_without(chunks_tolerate, doubtful_holders));
  // At worst, a shared device fails like its whole machine, or like all machines on its host.
  for (const SharedDevice& device : shared_devices())
    all.disks = device.several_machines ? 0 : std::min(all.disks, all.machines);
  return all;
}

std::map<std::string, MemberGroup> ClusterSummary::machines() const {
  std::map<std::string, MemberGroup> all;
  for (const net::Member& member : members.members) all[machine_name(member.id, member.location)].push_back(&member);
  return all;
}

std::string ClusterSummary::problem() const { return assess(*this).problem(); }

Task<Result<ClusterSummary>> read_cluster_summary(Session& session, Duration timeout) {
  ClusterSummary state;
  CO_RETURN_IF_ERROR(co_await session.refresh(timeout));
  state.members = session.members();
  using namespace net::status;
  // First, since this updates the counts of chunks. And a damaged replica is deleted after it has lost its vote, so
  // either this report or that of its partition shows it.
  CO_ASSIGN_OR_RETURN(net::StatusReport first, co_await session.report(kReplication | kOldDisks, timeout));
  // By themselves, since thousands of them fill a response.
  CO_ASSIGN_OR_RETURN(net::StatusReport led, co_await session.report(kPartitions, timeout));
  net::StatusReport& rest = state;
  CO_ASSIGN_OR_RETURN(rest, co_await session.report(kNodes | kMaintenance | kDisks, timeout));
  state.replication = std::move(first.replication);
  state.damaged = std::move(first.damaged);
  state.waiting = std::move(first.waiting);
  state.partitions_total = led.partitions_total;
  state.partitions = std::move(led.partitions);
  summarize(state);
  summarize_space(state);
  summarize_placement(state);
  summarize_chunks(state);
  summarize_leaderless(state);
  co_return state;
}

}  // namespace vnetfs::node

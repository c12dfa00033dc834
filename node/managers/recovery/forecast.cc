#include "node/managers/recovery/forecast.h"

#include <algorithm>
#include <tuple>

#include "dht/cluster/decision_store.h"
#include "dht/partition/key_space.h"
#include "dht/raft/configuration.h"
#include "dht/records_client/epoch_coordinator.h"
#include "node/model/schema/inode.h"
#include "node/server/access/access_registry.h"

namespace vnetfs::node {

namespace {

using Surveyed = std::vector<net::SurveyedReplica>;

// The order of Raft's elections. Terms of later epochs are higher; outdated and new replicas have an empty log.
std::pair<std::uint64_t, std::uint64_t> log_end(const net::SurveyedReplica& replica) {
  return {replica.log_term, replica.log_index};
}

dht::raft::Configuration configuration_of(const net::SurveyedReplica& replica) {
  auto configuration = decode<dht::raft::Configuration>(replica.configuration);
  return configuration.ok() ? *configuration : dht::raft::Configuration();
}

const net::SurveyedReplica* find_intact(const Surveyed& replicas, const dht::raft::Replica& member) {
  auto same = [&member](const net::SurveyedReplica& replica) {
    return !replica.damaged && replica.node == member.node && replica.generation == member.generation;
  };
  const auto found = std::ranges::find_if(replicas, same);
  return found == replicas.end() ? nullptr : &*found;
}

bool can_lead(const net::SurveyedReplica& candidate, const Surveyed& replicas) {
  const dht::raft::Configuration members = configuration_of(candidate);
  auto votes = [&](const dht::raft::Replica& voter) {
    const net::SurveyedReplica* there = find_intact(replicas, voter);
    return there && log_end(*there) <= log_end(candidate);
  };
  const dht::raft::Replica self{candidate.node, candidate.generation};
  return !candidate.damaged && members.is_voter(self) && members.majority(votes);
}

// For an empty partition: a node that takes part, that has no outdated replica which would have to make way, and that
// is near the partition.
NodeId choose_node(const Survey& survey, const Surveyed& replicas, const Id& target) {
  auto rank = [&](const NodeId& node) {
    auto damaged = [&node](const net::SurveyedReplica& replica) { return replica.node == node && replica.damaged; };
    return std::pair(!survey.responses.at(node).waits_for.empty(), std::ranges::any_of(replicas, damaged));
  };
  NodeId best = survey.responses.begin()->first;
  for (const auto& [node, response] : survey.responses)
    if (rank(node) < rank(best) || (rank(node) == rank(best) && closer(target, node, best))) best = node;
  return best;
}

std::vector<std::string> cluster_records_in(std::uint32_t partition, std::uint32_t partitions) {
  const std::pair<Id, const char*> all[] = {{kRootDirectory, "root directory"},
                                            {AccessRegistry::keys_partition_key(), "access keys"},
                                            {dht::DecisionStore::partition_key(), "membership"},
                                            {dht::EpochCoordinator::pending_key().partition_key, "list of snapshots"}};
  std::vector<std::string> here;
  for (const auto& [partition_key, what] : all)
    if (dht::partition_of(partition_key, partitions) == partition) here.emplace_back(what);
  return here;
}

}  // namespace

std::optional<net::Recovery> Survey::latest_recovery(std::uint32_t partition) const {
  std::optional<net::Recovery> latest;
  for (const auto& [node, response] : responses)
    for (const net::Recovery& recovery : response.recoveries) {
      if (recovery.partition != partition) continue;
      if (!latest || latest->rank() < recovery.rank()) latest = recovery;
    }
  return latest;
}

std::uint32_t Survey::latest_epoch(std::uint32_t partition) const {
  const std::optional<net::Recovery> recovery = latest_recovery(partition);
  std::uint32_t epoch = recovery ? recovery->epoch : 0;
  for (const net::SurveyedReplica& replica : replicas_of(partition)) epoch = std::max(epoch, replica.epoch);
  return epoch;
}

std::vector<net::SurveyedReplica> Survey::replicas_of(std::uint32_t partition) const {
  Surveyed replicas;
  for (const auto& [node, response] : responses)
    for (const net::SurveyedReplica& replica : response.replicas)
      if (replica.partition == partition) replicas.push_back(replica);
  return replicas;
}

std::optional<net::PartitionForecast> forecast_of(const Survey& survey, std::uint32_t partition,
                                                  std::uint32_t partitions) {
  net::PartitionForecast forecast{.partition = partition};
  Surveyed& replicas = forecast.replicas = survey.replicas_of(partition);
  const std::uint32_t epoch = survey.latest_epoch(partition);
  auto has_majority = [&](const auto& it) { return it.epoch == epoch && (it.leads || can_lead(it, replicas)); };
  auto is_intact = [&](const auto& it) {
    return it.epoch == epoch && it.log_index != 0 && !it.damaged && !it.unreadable;
  };
  const bool readable =
      std::ranges::none_of(replicas, &net::SurveyedReplica::unreadable) || std::ranges::any_of(replicas, is_intact);
  if (readable && std::ranges::any_of(replicas, has_majority)) return std::nullopt;
  auto rank = [](const net::SurveyedReplica& it) { return std::tuple(log_end(it), !it.damaged, !it.unreadable); };
  std::ranges::stable_sort(replicas, std::greater<>(), rank);
  forecast.empty = replicas.empty() || replicas.front().log_index == 0;
  forecast.holds = cluster_records_in(partition, partitions);
  if (forecast.empty) {
    forecast.node = choose_node(survey, replicas, dht::partition_id(partition, partitions));
    return forecast;
  }
  forecast.node = replicas.front().node;
  const dht::raft::Configuration members = configuration_of(replicas.front());
  for (const dht::raft::Replica& member : members.members())
    if (members.is_voter(member) && !find_intact(replicas, member)) forecast.missing_voters.push_back(member.node);
  return forecast;
}

}  // namespace vnetfs::node

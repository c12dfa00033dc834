#include "dht/cluster/replica_survey.h"

#include <algorithm>
#include <utility>

namespace vnetfs::dht {

ReplicaSurvey::ReplicaSurvey(const std::vector<net::ReplicaSummary>& own) {
  for (const net::ReplicaSummary& replica : own) groups_[replica.group].own = replica;
}

void ReplicaSurvey::add(const std::vector<net::ReplicaSummary>& reported) {
  for (const net::ReplicaSummary& other : reported) {
    auto found = groups_.find(other.group);
    if (found == groups_.end()) continue;
    Known& known = found->second;
    const bool longer = std::pair(other.log_term, other.log_index) > std::pair(known.own.log_term, known.own.log_index);
    known.led = known.led || other.leads;
    known.behind = known.behind || longer;
    // A configuration in a longer log is at least as new.
    known.removed = known.removed || (longer && other.generation != known.own.generation);
  }
}

std::uint32_t ReplicaSurvey::needed_for() const {
  return static_cast<std::uint32_t>(std::ranges::count_if(groups_, [](const auto& item) { return !item.second.led; }));
}

std::set<std::uint32_t> ReplicaSurvey::outdated() const {
  std::set<std::uint32_t> groups;
  for (const auto& [group, known] : groups_)
    if (known.led || known.removed) groups.insert(group);
  return groups;
}

std::set<std::uint32_t> ReplicaSurvey::behind() const {
  std::set<std::uint32_t> groups;
  for (const auto& [group, known] : groups_)
    if (known.behind) groups.insert(group);
  return groups;
}

}  // namespace vnetfs::dht

#include "dht/groups/replica_totals.h"

#include <algorithm>

namespace vnetfs::dht::groups {

ReplicaTotals count_replicas(const Replicas& replicas, const DamagedReplicas& damaged) {
  ReplicaTotals totals;
  totals.groups = replicas.all().size();
  totals.damaged = damaged.all().size();
  for (const auto& [id, group] : replicas.all()) {
    totals.leading += group->raft().is_leader();
    totals.leaderless += !group->raft().leader().has_value();
    totals.disk_full += group->disk_full();
    totals.lag = std::max(totals.lag, group->lag());
    totals.log_bytes += group->raft().log().bytes();
    const std::size_t state = group->machine().memory_bytes(), unsaved = group->unsaved_bytes();
    totals.state_bytes += state;
    totals.unsaved_bytes += unsaved;
    totals.largest_saved_state = std::max(totals.largest_saved_state, state - std::min(state, unsaved));
  }
  return totals;
}

void publish(const ReplicaTotals& totals, GroupMetrics& metrics) {
  metrics.groups.set(totals.groups);
  metrics.leading.set(totals.leading);
  metrics.leaderless.set(totals.leaderless);
  metrics.damaged.set(totals.damaged);
  metrics.without_space.set(totals.disk_full);
  metrics.lag.set(totals.lag);
  metrics.log_bytes.set(totals.log_bytes);
  metrics.state_bytes.set(totals.state_bytes);
}

}  // namespace vnetfs::dht::groups

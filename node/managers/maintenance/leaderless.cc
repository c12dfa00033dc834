#include "node/managers/maintenance/leaderless.h"

#include "dht/partition/partition_machine.h"

namespace vnetfs::node {

namespace {

// The replicas on this node, whether it leads them or not.
class ReplicaRecords final : public HostRecords {
 public:
  explicit ReplicaRecords(dht::groups::Host& host) : HostRecords(host), host_(host) {}
  const dht::Partition* state(dht::PartitionNumber partition) const override {
    const auto* machine = static_cast<const dht::PartitionMachine*>(host_.machine(partition));
    return machine ? &machine->state() : nullptr;
  }

 private:
  dht::groups::Host& host_;
};

}  // namespace

Task<std::vector<net::LeaderlessPartition>> LeaderlessPartitions::report(Duration within) {
  const Instant until = env_.now() + within;
  const ReplicaRecords records(host_);
  std::vector<net::LeaderlessPartition> found;
  for (dht::groups::GroupId group : host_.groups()) {
    auto view = host_.view(group);
    if (!view || view->damaged || view->leader) continue;
    auto& partition = found.emplace_back(net::LeaderlessPartition{group, view->term, view->applied});
    partition.age_s = static_cast<std::uint64_t>(to_seconds(env_.now() - view->last_led.value_or(begun_)));
    for (const dht::raft::Replica& voter : view->configuration.voters) partition.voters.push_back(voter.node);
    if (const dht::Partition* state = records.state(group)) partition.records = state->records().size();
  }
  for (net::LeaderlessPartition& partition : found) {
    if (env_.now() >= until) break;
    PartitionScanOptions options;
    options.now = env_.now();
    ScanCursor cursor;
    auto scanned = co_await scan_partition(env_, records, partition.id, placement_, options, cursor);
    if (scanned.is(Code::cancelled)) break;
    if (!scanned.ok()) continue;
    partition.counted = true;
    partition.counts = scanned->counts;
  }
  co_return found;
}

}  // namespace vnetfs::node

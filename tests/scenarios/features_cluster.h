// The cluster of `all-features`, and what its administrator does to it. It has three failure domains of different
// sizes: zones of one or two machines, or just machines. A function that fails reports a violation, and returns false.
#pragma once

#include <functional>

#include "tests/scenarios/features_http.h"
#include "tests/scenarios/simulated_store.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim::features {

// The key of the tenant belongs to a user, which has its rights through a group.
Task<Status> create_key(FullClient& admin, Key key, KeyTexts* keys);

// Whether the cluster has two disk classes and a tier.
inline bool has_tier(const Run& run) { return run.seed() % 5 < 3; }

class ZonedCluster {
 public:
  explicit ZonedCluster(Run& run);
  // Starts the nodes, and creates the access keys.
  bool start();
  const ClusterPlan& plan() const { return plan_; }
  const KeyTexts& keys() const { return keys_; }
  // Fetches the records of all keys from the first node, which must be running.
  bool read_keys();
  const KeyRecords& key_records() const { return key_records_; }

  // Drains and evicts a node of a domain that has several, if there is one. That replaces the cluster's secret.
  bool evict_node();
  // Waits until no domain has the majority of the voters of a partition, or of the copies of a chunk.
  bool wait_until_spread();
  // No file is lost, so all must keep their chunks.
  bool release_lost_files();
  // Does nothing if one machine would have a majority of them.
  bool set_metadata_replicas(std::uint32_t replicas);
  // Restarts at most so many nodes with the next version, one after the other.
  bool upgrade_nodes(std::size_t count);
  // Upgrades the remaining nodes, and raises the format level.
  bool finish_upgrade();
  std::string any_machine();
  bool set_maintenance(const std::string& machine, bool maintenance);
  // Returns the simulated machines of the nodes that share this clock.
  std::vector<std::string> shift_one_clock(Duration by);
  void cut_power_of_machine(const std::string& machine);
  void cut_power_of_domain();
  void cut_power_of_all();
  // Starts the nodes that are off, and waits until all are ready.
  bool restore_power();
  // The same, but no segment file is readable for some seconds.
  bool start_with_read_errors();
  // The metadata must be consistent.
  bool check_deeply();

 private:
  const net::NodeLocation& location(std::size_t number) const { return plan_.locations[number - 1]; }
  // Runs the work as a client with the administrator's key, and repeats it while it fails, for a limited time.
  bool administer(const std::string& what, std::function<Task<Status>(FullClient&)> work);

  Run& run_;
  World& world_;
  Dice dice_;
  ClusterPlan plan_;  // its contacts are the nodes that were not evicted
  const std::shared_ptr<SimulatedStore> store_ = std::make_shared<SimulatedStore>();
  KeyTexts keys_;
  KeyRecords key_records_;
};

}  // namespace vnetfs::sim::features

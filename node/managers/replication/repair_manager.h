// The replication and rebalance managers of a node: they process the tasks that maintenance scans find, most urgent
// first, and report their progress.
#pragma once

#include <map>
#include <set>
#include <string>

#include "base/event.h"
#include "base/task_group.h"
#include "net/messages/repair.h"
#include "node/managers/replication/chunk_repair.h"
#include "node/server/scan/partition_scan.h"

namespace vnetfs::node {

struct RepairOptions {
  std::size_t tasks_at_once = 32;
  Duration record_timeout = seconds(20);

  RepairOptions() {}
};

// Set by administrators; the same on every node.
struct RepairSettings {
  bool repair_paused = false, rebalance_paused = false;
  bool anyway = false;  // repair even if many members appear to be dead
  bool operator==(const RepairSettings&) const = default;
};

class RepairManager {
 public:
  // The arguments must outlive it.
  RepairManager(Env& env, ChunkRecords& records, Placement& placement, RepairPort& port,
                RepairOptions options = RepairOptions());
  void start();
  Task<void> stop() { return tasks_.stop(); }

  // Replaces the tasks of this partition.
  void needs(dht::PartitionNumber partition, std::vector<RepairTask> needs);
  // Discards the tasks of partitions that this node no longer leads. `led` is sorted.
  void keep_only(const std::vector<dht::PartitionNumber>& led);
  void apply(RepairSettings settings);
  const RepairSettings& settings() const { return settings_; }

  net::WorkReport repair() const { return repair_.report(settings_.repair_paused); }
  net::WorkReport rebalance() const { return rebalance_.report(settings_.rebalance_paused); }
  // Pauses together with rebalancing.
  net::WorkReport conversion() const { return conversion_.report(settings_.rebalance_paused); }
  // The bytes of copies that wait to be encoded in the partitions that this node leads, and their share of the
  // cluster's capacity. With a large backlog, encoding no longer waits for clients.
  void set_backlog(std::uint64_t bytes, std::uint64_t capacity);
  // Why pending tasks are not processed. Empty if nothing prevents it.
  std::string blocked_reason() const;
  // Whether so many members died recently that a network fault is more likely than their loss.
  bool too_many_dead() const;

  // Called for events that administrators should know about.
  std::function<void(std::string kind, std::string text)> on_event;
  // Called when all tasks of a partition are done, so that it can be scanned again.
  std::function<void(dht::PartitionNumber)> on_repaired;
  // The free space that a node announces, in any unit.
  std::function<std::uint32_t(const NodeId&)> free_space = [](const NodeId&) { return 0u; };

 private:
  struct Item {
    RepairTask need;
    dht::PartitionNumber partition = 0;
    auto operator<=>(const Item&) const = default;
  };
  struct FailedRepair {
    dht::PartitionNumber partition = 0;
    Urgency urgency = Urgency::conversion;  // the highest one at which it failed
    Instant until{};
    Duration length{};  // increases with each failure
  };
  struct Counters {
    std::uint64_t done = 0, bytes_done = 0;          // kept for a while after the end of the work
    std::uint64_t reported = 0, bytes_reported = 0;  // the part that was reported in events
    std::uint64_t left = 0, bytes_left = 0;          // in by_partition_
    std::uint64_t running = 0;
    bool active = false;
    Instant idle_since{};
    double rate = 0;  // recent bytes per second
    std::uint64_t bytes_counted = 0;

    net::WorkReport report(bool paused) const {
      return {active, paused, done, left, bytes_done, bytes_left, static_cast<std::uint64_t>(rate)};
    }
  };
  // Ends a period of work and reports it in an event.
  void end(Counters& count);
  Counters& counters(Urgency urgency) {
    if (urgency == Urgency::conversion) return conversion_;
    return urgency == Urgency::misplaced ? rebalance_ : repair_;
  }
  void no_longer_left(const RepairTask& need);
  void forget(dht::PartitionNumber partition);
  // Queues the task, unless its chunk is in progress or backs off with the same or a higher urgency.
  void offer(dht::PartitionNumber partition, const RepairTask& need);
  bool in_progress(const RepairTask& need) const;
  bool backs_off(const RepairTask& need) const;
  void failed(const Item& item, const Error& why, Duration took);
  void done(const Item& item, const RepairOutcome& outcome);
  void offer_again(const Item& item);
  void retry_after_backoff();
  std::optional<Item> next();
  Task<void> work();
  Task<void> measure();
  void note_full(const std::vector<NodeId>& candidates);

  Env& env_;
  Placement& placement_;
  RepairContext context_;
  const RepairOptions options_;
  RepairSettings settings_;
  std::map<dht::PartitionNumber, std::map<ChunkId, RepairTask>> by_partition_;
  std::set<Item> queue_;  // tasks from by_partition_ that can be started, most urgent first
  // Chunks in progress. If a chunk becomes endangered while a copy of it waits for clients, an urgent task for it runs
  // concurrently.
  std::set<std::pair<ChunkId, Urgency>> busy_;
  std::map<ChunkId, FailedRepair> backoffs_;  // chunks that failed and are retried later
  Counters repair_, rebalance_, conversion_;
  Event changed_;
  bool reported_too_many_ = false;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node

// What the leaders of partitions do about epochs that others keep: they end pauses that take too long, and forget
// epochs that are not needed any more.
#pragma once

#include <utility>
#include <vector>

#include "base/env.h"
#include "base/task_group.h"
#include "dht/groups/host.h"
#include "dht/partition/partition_machine.h"
#include "dht/records_client/epoch_coordinator.h"

namespace vnetfs::dht {

inline constexpr Duration kEpochsPeriod = seconds(5);

class EpochWatch {
 public:
  // All references must outlive this object.
  EpochWatch(Env& env, groups::Host& host, PartitionMachineFactory& machines, EpochCoordinator& coordinator)
      : env_(env), host_(host), machines_(machines), coordinator_(coordinator), tasks_(env.loop()) {}

  // To be called before the host applies commands.
  void start();
  Task<void> stop();

 private:
  const SnapshotEpochs* epochs(PartitionNumber partition) const;
  Task<void> end_pause(PartitionNumber partition, SnapshotEpoch epoch);
  // Ends the current pauses of these partitions after the usual time.
  void end_pauses(const std::vector<PartitionNumber>& partitions);
  Task<void> run();
  std::vector<std::pair<PartitionNumber, SnapshotEpoch>> kept_here() const;
  // Whether this node leads the partition that has the record `pending` now.
  Task<bool> leads_pending() const;
  Task<Status> propose(PartitionNumber partition, CommandKind kind, SnapshotEpoch epoch);

  Env& env_;
  groups::Host& host_;
  PartitionMachineFactory& machines_;
  EpochCoordinator& coordinator_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::dht

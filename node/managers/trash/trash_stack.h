// The parts of a node that keep earlier states by policy: the trash, and snapshots on a schedule.
#pragma once

#include "net/messages/status.h"
#include "node/managers/maintenance/managers.h"
#include "node/managers/trash/snapshot_schedule.h"
#include "node/managers/trash/trash_expiry.h"
#include "node/managers/trash/trash_service.h"

namespace vnetfs::node {

class TrashStack {
 public:
  // The arguments must outlive it. Registers message handlers, so the dispatcher must not be in use yet.
  TrashStack(Env& env, net::Dispatcher& dispatcher, Metadata& metadata, FilesStack& files, Managers& managers);
  // Call it when the node takes part in its cluster.
  void start(JobScheduler& jobs);
  net::TrashTotals trash_totals() const { return expiry_.totals(); }

 private:
  HostRecords records_;
  TrashService service_;
  TrashExpiry expiry_;
  SnapshotSchedule schedule_;
};

}  // namespace vnetfs::node

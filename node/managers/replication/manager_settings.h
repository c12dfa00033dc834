// The settings of the managers that administrators change: one record for the whole cluster, which every node reads
// regularly.
#pragma once

#include "base/env.h"
#include "dht/records.h"
#include "net/messages/repair.h"
#include "node/managers/replication/repair_manager.h"
#include "node/model/schema/inode.h"

namespace vnetfs::node {

struct ManagerSettings {
  static constexpr std::uint8_t kFormat = 1;
  bool repair_paused = false, rebalance_paused = false;
  FileTime anyway_until = 0;     // until then, repair works even if many members appear to be dead
  std::uint64_t rate_bytes = 0;  // limit per second and receiving node; 0: no limit
  VORTEX_FIELDS(repair_paused, rebalance_paused, anyway_until, rate_bytes)
};

Task<Result<ManagerSettings>> read_settings(dht::Records& records, Duration timeout);
// Applies a command to the settings.
Task<Status> change_settings(Env& env, dht::Records& records, net::ManagerCommand what, std::uint64_t rate_bytes,
                             Duration timeout);

}  // namespace vnetfs::node

#include "net/diagnostics.h"

#include "net/messages/admin.h"
#include "net/messages/basic.h"
#include "net/messages/metrics.h"
#include "net/messages/old_disks.h"
#include "net/messages/recovery.h"
#include "net/messages/repair.h"
#include "net/messages/replication.h"
#include "net/messages/space.h"

namespace vnetfs::net {

bool is_diagnostic(std::uint16_t method) {
  switch (method) {
    case Echo::kInfo.number:
    case ListMembers::kInfo.number:
    case ReportNodes::kInfo.number:
    case ReportPartitions::kInfo.number:
    case ReportMetrics::kInfo.number:
    case ReportReplication::kInfo.number:
    case ReportMaintenance::kInfo.number:
    case ListEvents::kInfo.number:
    case ReportDisks::kInfo.number:
    case ReportOldDisks::kInfo.number:
    // These require an administration key.
    case ReportRecovery::kInfo.number:
    case RecoverPartitions::kInfo.number:
      return true;
    default:
      return false;
  }
}

}  // namespace vnetfs::net

#include "net/diagnostics.h"

#include "net/messages/admin.h"
#include "net/messages/basic.h"
#include "net/messages/recovery.h"
#include "net/messages/status.h"

namespace vnetfs::net {

bool is_diagnostic(std::uint16_t method) {
  switch (method) {
    case Echo::kInfo.number:
    case ListMembers::kInfo.number:
    case ReportStatus::kInfo.number:
    // These require an administration key.
    case ReportRecovery::kInfo.number:
    case RecoverPartitions::kInfo.number:
      return true;
    default:
      return false;
  }
}

}  // namespace vnetfs::net

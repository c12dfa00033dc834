// The result of a lock request, on members and in clients.
#pragma once

#include <optional>
#include <string>

#include "node/model/protocol/session_messages.h"
#include "node/model/schema/session.h"

namespace vnetfs::node {

struct LockAnswer {
  net::LockOutcome outcome = net::LockOutcome::granted;
  std::optional<AdvisoryLock> blocked_by;
  // If granted: changes through this handle fail with `expired` once the owner has lost or released its locks.
  std::string handle;
  Id hold;  // of the lock, if granted; not known to clients
  bool granted() const { return outcome == net::LockOutcome::granted; }
};

}  // namespace vnetfs::node

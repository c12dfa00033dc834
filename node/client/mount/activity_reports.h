// Tells the cluster what a mount does, for `vortex mounts`, `vortex top` and the metrics of the nodes.
#pragma once

#include <functional>

#include "net/messages/mount_reports.h"
#include "node/client/remote/client_session.h"

namespace vnetfs::node {

// Runs until it is cancelled, and keeps the session open, also after the cluster was unreachable. `read` returns the
// totals and the present state. Reports every second while that changes, and otherwise every 5 s.
Task<void> report_activity(Env& env, ClientSession& session, ClientDescription client,
                           std::function<net::MountActivity()> read);

}  // namespace vnetfs::node

// What `vortex recover` prints, as text and as JSON.
#pragma once

#include <vector>

#include "net/messages/recovery.h"
#include "tools/cli/output.h"

namespace vnetfs {

// The partitions without a majority, what they would lose, and the nodes that are missing.
void show_forecast(const net::ReportRecoveryResponse& report, cli::Output& out);
// What to consider before rebuilding, and how to do it.
void show_warning(cli::Output& out);
void show_rebuilt(const std::vector<net::Recovery>& rebuilt, cli::Output& out);
// The recoveries that the cluster has recorded, and whether their check is complete.
void show_recoveries(const net::ReportRecoveryResponse& report, cli::Output& out);
bool check_is_pending(const net::ReportRecoveryResponse& report);
// What to do after the partitions of this report were rebuilt.
void show_next_steps(const net::ReportRecoveryResponse& report, cli::Output& out);

}  // namespace vnetfs

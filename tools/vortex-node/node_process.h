// Runs one node and its HTTP server in this process, alone or under a supervisor.
#pragma once

#include <csignal>
#include <iosfwd>

#include "base/real/shared_listener.h"
#include "tools/vortex-node/log_file.h"
#include "tools/vortex-node/machine_metrics.h"
#include "tools/vortex-node/settings.h"
#include "tools/vortex-node/subprocess.h"

namespace vnetfs {

// What makes the HTTP servers of a machine appear as one.
struct SharedHttp {
  SharedListener listener;
  MachineMetrics metrics;
};

struct Supervision {
  ProcessChannel channel;
  SharedHttp* http = nullptr;  // null without HTTP
  std::size_t slot = 0;        // the node's port offset
  std::size_t nodes = 1;       // of the machine
  std::string spare_file;      // in which this node keeps the machine's spare token; empty if it does not
  std::string spare_token;     // to try before the setting "join"; may be empty
};

// Makes a supervised node send a join token over its channel, or an empty text if it cannot create one.
inline constexpr int kTokenSignal = SIGUSR1;

// Returns the exit status. With `supervision`, which may be null, the node reports to that instead of to the streams.
int run_node_process(NodeSettings settings, LogFiles& logs, const Supervision* supervision, std::ostream& out,
                     std::ostream& err);

// Sends a state such as "READY=1" to systemd, if that has started the process. Errors are ignored.
void notify_service_manager(std::string_view state);

}  // namespace vnetfs

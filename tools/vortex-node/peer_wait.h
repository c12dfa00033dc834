// What the process does while its node waits for peers, which may take any time.
#pragma once

#include "base/real/signals.h"
#include "base/real/tcp.h"
#include "node/gateway/http/http_server.h"
#include "tools/vortex-node/node_process.h"

namespace vnetfs {

// Reads --cluster-secret-file, if it is given.
Status load_peers_secret(node::PeerOptions& peers);

// From the first report on, it answers liveness probes, refuses other HTTP requests, and exits at a signal to stop.
class PeerWait {
 public:
  // The arguments must outlive it. `supervision` may be null.
  PeerWait(Env& env, const NodeSettings& settings, Signals& signals, LogFiles& logs, const Supervision* supervision);

  void report(const std::string& reason);
  // Frees the HTTP port and the signals.
  Task<void> stop();

 private:
  Status listen();
  Task<void> handle_signals();

  Env& env_;
  const NodeSettings& settings_;
  Signals& signals_;
  LogFiles& logs_;
  SharedListener* const shared_;  // may be null
  bool waiting_ = false;
  gateway::HttpServer server_;
  TaskGroup tasks_;
};

}  // namespace vnetfs

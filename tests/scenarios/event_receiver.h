// A webhook that refuses some of its events, and breaks off its response to others.
#pragma once

#include <set>

#include "node/client/remote/session.h"
#include "node/gateway/http/http_server.h"

namespace vnetfs::sim {

class EventReceiver {
 public:
  explicit EventReceiver(Env& env);
  // For all events of the bucket. `host`: that of this machine.
  Task<Status> subscribe(node::Session& admin, std::string host, std::string bucket);
  // Waits for the event that this object was stored. `detail`: the id of its version, or its size.
  Task<Status> expect_stored(std::string path, std::string detail);
  Task<void> stop() { return server_.stop(); }

 private:
  Task<void> serve(gateway::HttpConnection& connection);

  Env& env_;
  std::set<std::pair<std::string, std::string>> stored_;
  gateway::HttpServer server_;
};

}  // namespace vnetfs::sim

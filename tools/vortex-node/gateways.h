// The HTTP server of a node: gateways with a thread each, which accept connections in turns and divide the limits.
#pragma once

#include <memory>
#include <vector>

#include "base/real/shared_listener.h"
#include "node/gateway/gateway.h"

namespace vnetfs {

// For each of the machine's `nodes`. `wanted`: the setting, which may be 0.
std::size_t http_threads(std::size_t wanted, std::size_t nodes);

class Gateways {
 public:
  // The methods are those of Gateway. `options`: as for a single one.
  Gateways(Env& env, node::Node& node, gateway::GatewayOptions options, std::size_t threads);
  ~Gateways();
  Task<Result<Address>> start();
  Status reload_certificate();
  Task<void> stop();

 private:
  Env& env_;
  node::Node& node_;
  gateway::GatewayOptions options_;
  SharedListener listener_;  // unless the machine has one
  std::vector<std::unique_ptr<gateway::Gateway>> started_;
};

}  // namespace vnetfs

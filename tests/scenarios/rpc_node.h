// A node that only uses the network: it serves Echo, with a delay if requested, and calls others.
#pragma once

#include "net/memory_credentials.h"
#include "net/messages/basic.h"
#include "net/peers.h"
#include "net/secure_handshaker.h"
#include "net/server.h"
#include "tests/scenarios/test_node.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

inline constexpr std::uint16_t kRpcPort = 7400;

struct RpcSettings {
  net::Transport transport = net::Transport::plain;
  // The longest delay of an Echo.
  Duration echo_delay{0};
};

class RpcNode : public TestEndpoint {
 public:
  RpcNode(Env& env, World& world, std::uint32_t number, RpcSettings settings);

  // The identity for a machine of a world, the same in all its processes.
  static net::Identity identity(const World& world, std::uint32_t number);
  Status listen();
  Task<void> stop();

  Env& env;

  net::Server server;

 private:
  TaskGroup closing_;
};

net::EchoRequest echo_request(std::size_t size);

}  // namespace vnetfs::sim

// Accepts connections for the gRPC library, which does not limit their number.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "base/env.h"
#include "base/network.h"

namespace vnetfs::rpc {

class Connections {
 public:
  explicit Connections(Env& env) : env_(env) {}

  // These two run until they are cancelled. `serve` takes ownership of a socket.
  Task<void> accept(int listener, std::function<void(int socket)> serve);
  Task<void> watch();
  // While the result is held, the connection from this address is not closed to make room for another one.
  std::shared_ptr<void> protect(const Address& peer);

 private:
  struct Socket;
  bool make_space_for(const std::string& host);

  Env& env_;
  std::multimap<std::pair<std::string, std::uint16_t>, std::shared_ptr<Socket>> sockets_;  // by peer
};

}  // namespace vnetfs::rpc

// Accepts and decrypts connections for the gRPC library, which does not limit their number.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "net/http/https_stream.h"
#include "node/gateway/http/trusted_proxies.h"
#include "tools/grpc/link.h"
#include "tools/grpc/relay.h"
#include "tools/grpc/server_limits.h"

namespace vnetfs::rpc {

class Call;

class Connections {
 public:
  Connections(Env& env, const ServerOptions& options, const ServerLimits& limits);
  // After a failure, the previous one stays in use.
  Status load_certificate();

  // These two run until they are cancelled. `serve` takes ownership of a socket.
  Task<void> accept(int listener, std::function<void(int socket)> serve);
  Task<void> watch();
  // After the library has stopped. Gives clients a moment to take its last responses.
  Task<void> stop();

  // The client of a call, also behind trusted proxies. `closed` if its connection has ended.
  Result<gateway::RequestOrigin> origin_of(const Call& call) const;
  // Protects the connection of a call with a key. While the result is held, the connection is not closed to make room
  // for another one.
  std::shared_ptr<void> protect(const std::string& peer, const std::string& party);

 private:
  Task<void> relay(std::unique_ptr<Connection> client, std::function<void(int socket)> serve);
  bool make_space();

  Env& env_;
  const ServerOptions options_;
  const gateway::TrustedProxies proxies_;
  const std::size_t connections_max_;
  std::shared_ptr<const http::TlsCertificate> certificate_;  // may be null
  CallLimit anonymous_streams_, authenticated_streams_;
  // The open ones, by the key of their host and their number. Their tasks and calls own them.
  std::map<std::pair<std::string, std::uint64_t>, std::weak_ptr<Relay>> by_host_;
  std::uint64_t accepted_ = 0;
  std::map<std::string, std::weak_ptr<Relay>> by_peer_;
  TaskGroup relaying_;
};

}  // namespace vnetfs::rpc

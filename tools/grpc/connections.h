// Accepts and decrypts connections for the gRPC library, which does not limit their number.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "net/http/https_stream.h"
#include "tools/grpc/link.h"
#include "tools/grpc/relay.h"

namespace vnetfs::rpc {

class Connections {
 public:
  Connections(Env& env, const ServerOptions& options);
  // After a failure, the previous one stays in use.
  Status load_certificate();
  bool use_tls() const { return certificate_ != nullptr; }

  // These two run until they are cancelled. `serve` takes ownership of a socket.
  Task<void> accept(int listener, std::function<void(int socket)> serve);
  Task<void> watch();
  // After the library has stopped. Gives clients a moment to take its last responses.
  Task<void> stop();

  // `peer` is that of a call. `closed` if its connection has ended.
  Result<std::string> host_of(const std::string& peer) const;
  // Protects the connection of a call with a key. While the result is held, the connection is not closed to make room
  // for another one.
  std::shared_ptr<void> protect(const std::string& peer, const std::string& party);

 private:
  Task<void> relay(std::unique_ptr<Connection> client, std::function<void(int socket)> serve);
  bool make_space_for(const std::string& host);

  Env& env_;
  const ServerOptions options_;
  std::shared_ptr<const http::TlsCertificate> certificate_;  // may be null
  CallLimit anonymous_streams_, authenticated_streams_;
  std::multimap<std::string, std::weak_ptr<Relay>> by_host_;  // the open ones; their tasks and calls own them
  std::map<std::string, std::weak_ptr<Relay>> by_peer_;
  TaskGroup relaying_;
};

}  // namespace vnetfs::rpc

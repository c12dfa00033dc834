// The server of the gRPC library. A thread runs its transport, and passes completed operations to the loop.
#pragma once

#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>

#include <thread>

#include "tools/grpc/dispatcher.h"

namespace vnetfs::rpc {

class Server {
 public:
  Server(Env& env, Dispatcher& dispatcher, const ServerLimits& limits);
  // Takes ownership of the socket.
  void add_connection(int socket);
  // Calls in progress are finished if that does not take long.
  Task<void> stop();

 private:
  Task<void> accept_calls();
  void poll();

  Env& env_;
  Dispatcher& dispatcher_;
  grpc::AsyncGenericService service_;
  std::unique_ptr<grpc::ServerCompletionQueue> queue_;
  std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> acceptor_;
  std::unique_ptr<grpc::Server> server_;
  std::jthread poller_;
  TaskGroup calls_;
};

}  // namespace vnetfs::rpc

// Checks the access key of a call, admits it within the limits, and passes it to its handler.
#pragma once

#include "node/gateway/http/key_clients.h"
#include "tools/grpc/call_limit.h"
#include "tools/grpc/connections.h"
#include "tools/grpc/methods.h"
#include "tools/grpc/parent_node.h"
#include "tools/grpc/standard_services.h"

namespace vnetfs::rpc {

class Dispatcher {
 public:
  Dispatcher(Env& env, ParentNode& parent, gateway::KeyClients& keys, Connections& connections,
             const ServerLimits& limits);
  Task<void> serve(std::unique_ptr<Call> call);

 private:
  Task<Status> handle(Call& call);
  Task<Result<net::AccessKey>> authenticate(Call& call, std::string host);
  Task<void> cancel_when_revoked(Call& call, std::string key);

  ParentNode& parent_;
  gateway::KeyClients& keys_;
  Connections& connections_;
  const PublicMethods public_methods_;
  Methods methods_;  // by their full names
  gateway::SharedLimit memory_;
  CallLimit anonymous_, authenticating_;  // by address
  CallLimit authenticated_;               // by tenant, or else by key
};

}  // namespace vnetfs::rpc

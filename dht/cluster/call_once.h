// A single call over a separate connection, for cases in which the regular connections do not present the right
// identity or credentials.
#pragma once

#include <utility>

#include "base/deadline.h"
#include "net/channel.h"
#include "net/peers.h"
#include "net/secure_handshaker.h"

namespace vnetfs::dht {

// All references must stay valid until the call returns. If `to.id` is zero, any node may respond.
template <class Method>
Task<Result<typename Method::Response>> call_once(Env& env, net::NetworkContext& net_context,
                                                  net::Handshaker& handshaker, net::Target to,
                                                  typename Method::Request request, Instant deadline) {
  std::optional<NodeId> expected;
  if (!to.id.is_zero()) expected = to.id;
  CO_ASSIGN_OR_RETURN(auto connection, co_await with_deadline<std::unique_ptr<Connection>>(
                                           env, deadline, env.network().connect(to.address)));
  auto greeting = handshaker.as_client(std::move(connection), expected, net::Purpose::control);
  CO_ASSIGN_OR_RETURN(auto authenticated,
                      co_await with_deadline<net::AuthenticatedConnection>(env, deadline, std::move(greeting)));
  net::Channel channel(net_context, std::move(authenticated));
  TaskGroup running(env.loop());
  running.spawn(channel.run());
  auto reply = co_await channel.call<Method>(std::move(request), net::CallOptions(deadline - env.now()));
  channel.close(Error(Code::closed, "request completed"));
  co_await running.stop();
  if (!reply.ok()) co_return std::move(reply).error();
  co_return std::move(reply->response);
}

}  // namespace vnetfs::dht

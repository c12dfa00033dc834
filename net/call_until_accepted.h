// Calls to peers that may be overloaded for a moment.
#pragma once

#include "base/env.h"
#include "net/peers.h"

namespace vnetfs::net {

// Like Peers::call, and repeats the call while the peer refuses it because it is overloaded, within the timeout.
template <class Method>
Task<Result<Reply<Method>>> call_until_accepted(Env& env, Peers& peers, Target to, typename Method::Request request,
                                                Duration timeout) {
  const Instant deadline = env.now() + timeout;
  while (true) {
    auto reply = co_await peers.call<Method>(to, request, CallOptions(deadline - env.now()));
    if (!reply.is(Code::busy)) co_return reply;
    const Duration pause = milliseconds(reply.error().retry_after_ms());
    if (pause == Duration(0) || env.now() + pause >= deadline) co_return reply;
    CO_RETURN_IF_ERROR(co_await sleep_for(env, pause));
  }
}

}  // namespace vnetfs::net

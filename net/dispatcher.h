// Maps methods to their handlers.
#pragma once

#include <memory>
#include <type_traits>
#include <utility>
#include <vector>

#include <functional>
#include "net/call.h"
#include "net/handshaker.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// Describes a request to its handler. Valid until the handler's task has ended.
struct RequestContext {
  Channel* channel;       // the connection of the request, for calls to the peer
  const PeerInfo* peer;   // the peer that sent the request
  Instant deadline;       // the handler is cancelled then, unless it has a RequestRenewal
  std::uint64_t request;  // request id on this connection
  Buffer payload;         // of the request
  LoopPayer payer = 0;    // for whom a member asks

  RequestContext(Channel* c, const PeerInfo* p, Instant d, std::uint64_t r, Buffer b)
      : channel(c), peer(p), deadline(d), request(r), payload(std::move(b)) {}
};

class Handler {
 public:
  virtual ~Handler() = default;
  virtual const MethodInfo& method() const = 0;
  // Decodes the request and responds, immediately or in a task of the channel. An error means that the body is
  // malformed.
  virtual Status serve(Channel& channel, RequestContext context, ByteView body) const = 0;
};

// All handlers are added before the first channel uses it.
class Dispatcher {
 public:
  Dispatcher();

  // A coroutine:      Task<Result<Reply<M>>> (RequestContext, M::Request)
  // or, if it is fast: Result<Reply<M>>       (RequestContext&, M::Request&)   called between two frames.
  // It may return Result<M::Response> if there is no payload, or a Status if the response is Empty. `bound` are passed
  // before these arguments, as with std::bind_front. A method has one handler; a generic one can serve several.
  template <class... Methods, class F, class... Bound>
  void on(F handler, Bound... bound) {
    if constexpr (sizeof...(Bound) == 0) {
      (add_typed<Methods>(handler), ...);
    } else {
      on<Methods...>(std::bind_front(handler, bound...));
    }
  }

  // Null if this node does not serve the method.
  const Handler* find(std::uint16_t method) const {
    return method < handlers_.size() ? handlers_[method].get() : nullptr;
  }
  // Null if the method has neither a handler nor a row in the table.
  const MethodInfo* describe(std::uint16_t method) const {
    const Handler* handler = find(method);
    return handler ? &handler->method() : find_method(method);
  }

 private:
  template <class Method, class F>
  void add_typed(F handler);
  void add(std::uint16_t method, std::unique_ptr<Handler> handler);
  std::vector<std::unique_ptr<Handler>> handlers_;  // by method number
};

}  // namespace vnetfs::net

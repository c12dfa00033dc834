// Options and results of calls to a peer.
#pragma once

#include <optional>
#include <utility>

#include "base/loop.h"
#include "base/time.h"
#include "net/limits.h"
#include "net/message_ref.h"
#include "net/messages/method.h"

namespace vnetfs::net {

class Channel;

struct CallOptions {
  Duration timeout = kCallTimeout;
  Buffer payload;
  // For clients: if the peer does not lead this partition, it also says who does (NetworkContext::on_redirect).
  std::optional<std::uint16_t> partition;

  CallOptions() = default;
  explicit CallOptions(Duration limit) : timeout(limit) {}
  CallOptions(Duration limit, Buffer bytes) : timeout(limit), payload(std::move(bytes)) {}
};

// A response: the decoded message and its payload.
template <class Method>
struct Reply {
  typename Method::Response response;
  Buffer payload;

  Reply() = default;
  Reply(typename Method::Response r) : response(std::move(r)) {}  // NOLINT(google-explicit-constructor)
  Reply(typename Method::Response r, Buffer p) : response(std::move(r)), payload(std::move(p)) {}
};

// A call in flight. While it is attached, the channel may complete it. Destroying an attached call abandons it: the
// peer is told to cancel the request. Exactly one of answered() and failed() is called, or neither if the call was
// abandoned. They are called by the channel and must not destroy it.
class PendingCall {
 public:
  PendingCall() = default;
  PendingCall(const PendingCall&) = delete;
  PendingCall& operator=(const PendingCall&) = delete;
  virtual ~PendingCall();

  bool attached() const { return channel_ != nullptr; }
  // Tells the peer to cancel the request. No effect if the call is not attached.
  void abandon();

 protected:
  // An error means that the response is malformed; it closes the connection.
  virtual Status answered(ByteView body, Buffer payload) = 0;
  virtual void failed(Error error) = 0;
  // The WaitPoint of the waiting coroutine, which the channel wakes.
  virtual WaitPoint* waiting() { return nullptr; }

 private:
  friend class Channel;
  Channel* channel_ = nullptr;
  std::uint64_t id_ = 0;
};

// A call that decodes its response.
template <class Method>
class TypedCall : public PendingCall {
 public:
  virtual void done(Result<Reply<Method>> result) = 0;

 protected:
  Status answered(ByteView body, Buffer payload) override {
    Reply<Method> reply({}, std::move(payload));
    const Status decoded = Decodable(reply.response).decode(body);
    done(decoded.ok() ? Result<Reply<Method>>(std::move(reply)) : Error(Code::bad_message, "malformed response"));
    return decoded;
  }
  void failed(Error error) override { done(std::move(error)); }
};

// A request and the place for its reply, without their types. Both must outlive it.
struct Exchange {
  template <class Method>
  Exchange(const typename Method::Request& sent, Reply<Method>& reply)
      : method(Method::kInfo), request(sent), response(reply.response), payload(reply.payload) {}

  const MethodInfo& method;
  Encodable request;
  Decodable response;
  Buffer& payload;
};

// A call for which one coroutine waits: unless it is finished(), await wait(), and then call take().
class AwaitedCall final : public PendingCall {
 public:
  AwaitedCall(Loop& loop, const Exchange& exchange) : exchange_(exchange), wait_point_(loop) {}

  bool finished() const { return result_.has_value(); }
  Task<bool> wait() { return wait_point_.wait(); }
  // `cancelled` if it has not finished.
  Status take();

 private:
  Status answered(ByteView body, Buffer payload) override;
  void failed(Error error) override { result_.emplace(std::move(error)); }
  WaitPoint* waiting() override { return &wait_point_; }

  const Exchange exchange_;
  std::optional<Status> result_;
  WaitPoint wait_point_;
};

}  // namespace vnetfs::net

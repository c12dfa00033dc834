// An authenticated connection with many concurrent requests in both directions.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "base/task_group.h"
#include "net/call.h"
#include "net/call_window.h"
#include "net/deadline_timer.h"
#include "net/dispatcher.h"
#include "net/frame_parser.h"
#include "net/frame_writer.h"
#include "net/handshaker.h"
#include "net/network_context.h"
#include "net/peer_timeouts.h"
#include "net/served_requests.h"
#include "net/transfer_progress.h"
#include "net/unread_responses.h"

namespace vnetfs::net {

// The owner awaits run(), which runs everything that the channel does; afterwards it can be destroyed.
class Channel final : private Admission {
 public:
  Channel(NetworkContext& context, AuthenticatedConnection authenticated);
  ~Channel() override;

  // Reads, serves and writes until either side ends the connection; by then every call has failed and every handler has
  // ended. Cancelling the task closes the connection with a goodbye.
  Task<void> run();
  // Returns when the channel is no longer open, which may be long before run() returns, or when the task is cancelled.
  // One caller at a time.
  Task<void> wait_closed();

  // Closes the connection: cancels handlers, fails calls, sends what is queued within kLinger, and then a goodbye with
  // the reason. No effect if it is closed already.
  void close(Error reason);
  bool open() const { return !close_reason_.has_value(); }
  // Other members report that the peer is dead: pings it immediately and closes the connection soon if it does not
  // respond.
  void check_alive();
  // How long calls have waited without any frame from the peer; 0 if less than `timeout`. Pings a silent peer.
  Duration silence(Duration timeout);
  // When a large frame last advanced, in either direction.
  Instant last_progress() const { return progress_.last(); }
  // The deadline of a call with this timeout, after the progress so far. See follows_progress().
  Instant moved_deadline(const MethodInfo& method, Instant deadline, Duration timeout) const;
  // Only if the channel is not open.
  const Error& close_reason() const { return *close_reason_; }

  const PeerInfo& peer() const { return peer_; }
  void confirm(std::shared_ptr<const AccessRights> rights);  // ends PeerInfo::unconfirmed
  Load::Party& party() { return party_; }

  // Waits for space in the window, sends the request and waits for the response; see moved_deadline().
  // `busy`: too many calls are waiting, or the peer is overloaded. `unreachable`: the request was not executed.
  // `closed` or `outcome_unknown`: the connection ended before the response; the latter if the method is not
  // idempotent. `timed_out`, `cancelled`: the peer is told, but may have executed the request. `too_large`: over a
  // limit of the method. All other errors come from the handler.
  template <class Method>
  Task<Result<Reply<Method>>> call(typename Method::Request request, CallOptions options = CallOptions());

  // Waits until a request with a payload of `bytes` fits the window. Nothing is reserved: call start() immediately.
  Task<Status> wait_for_space(std::size_t bytes, Instant deadline, Instant since) {
    return window_.wait(bytes, deadline, since);
  }
  bool has_space(std::size_t bytes, Priority priority = Priority::normal) const {
    return window_.has_space(bytes, priority);
  }

  // Sends a request without waiting. `busy` if the window is full. After an error `call` is not attached.
  template <class Method>
  Status start(TypedCall<Method>& call, const typename Method::Request& request, Duration timeout = kCallTimeout,
               Buffer payload = Buffer()) {
    return start(call, Method::kInfo, Encodable(request), timeout, std::move(payload));
  }
  Status start(PendingCall& call, const MethodInfo& method, Encodable request, Duration timeout, Buffer payload,
               std::optional<std::uint16_t> partition = std::nullopt);

  // Sends a notice, of which the caller never learns whether it was executed. Its handler must not be a coroutine.
  // Notices are outside the window: the caller limits them, for example by queued_bytes().
  template <class Method>
  Status notify(const typename Method::Request& request, Buffer payload) {
    return notify(Method::kInfo, Encodable(request), std::move(payload));
  }

  // No call or request is in progress and nothing is queued.
  bool idle() const { return calls_.count() == 0 && requests_.empty() && writer_.queue().empty(); }
  Instant last_used() const { return last_used_; }
  std::size_t calls_in_flight() const { return calls_.count(); }
  std::size_t call_bytes() const { return calls_.bytes(); }  // of the calls in flight
  std::size_t requests_in_flight() const { return requests_.count(); }
  // Bytes that wait to be written.
  std::size_t queued_bytes() const { return writer_.queue().bytes(); }

  // For handlers: respond immediately, or start a task that ends with finish() and responds if that is true.
  void answer(const MethodInfo& method, std::uint64_t request, Encodable response, Buffer payload);
  void answer(const MethodInfo& method, std::uint64_t request, const Error& error);
  void spawn(std::uint64_t request, const MethodInfo& method, Instant deadline, Task<void> task);
  bool finish(std::uint64_t request) { return requests_.finish(request); }
  // The timeout of a running request begins anew, also at the caller.
  void renew(std::uint64_t request, Duration timeout);

 private:
  friend class PendingCall;

  // channel_read.cc
  Task<void> read_loop();
  Status handle_frames();
  void close_malformed(Error error);
  bool admit(const FrameHeader& header) override;
  bool serves(const FrameHeader& header) const;
  Status handle(Frame& frame);
  Status handle_request(Frame& frame);
  void name_leader(std::uint16_t partition);
  void refuse(const FrameHeader& header);
  Status handle_answer(Frame& frame);
  void handle_pong(std::uint64_t id);
  Status handle_goodbye(const Frame& frame);

  // channel_call.cc
  Status notify(const MethodInfo& method, Encodable request, Buffer payload);
  void attach(PendingCall& call, const MethodInfo& method, Duration timeout, std::size_t bytes);
  PendingCall& detach(CallTable::Entry& entry);
  void fail(CallTable::Entry& entry, Error error);
  void resume(WaitPoint* waiting);
  void abandon(PendingCall& call);
  void forget(const MethodInfo& method, std::uint64_t id);
  void fail_calls();
  Error connection_lost(const CallTable::Entry& entry, const std::vector<std::uint64_t>& unsent) const;

  // channel.cc
  Task<void> write_loop();
  void send_ping() { writer_.send_control(Kind::ping, 1); }
  void check_deadlines();
  Instant expire_calls(Instant now);
  Instant expire_requests(Instant now);
  Instant check_peer(Instant now);

  NetworkContext& context_;
  Env& env_;
  PeerInfo peer_;
  Load::Party& party_;
  std::unique_ptr<Connection> connection_;
  std::optional<Error> close_reason_;
  WaitPoint closed_{env_.loop()}, ended_{env_.loop()};
  bool can_send_goodbye_ = true;  // the peer can still receive a goodbye
  Instant linger_until_;

  FrameParser parser_;
  WaitPoint resume_reading_{env_.loop()};
  bool more_frames_ = false;           // handle_frames() stopped before all received frames were handled
  Instant batch_at_ = env_.now();      // when the frames that are being handled arrived
  std::vector<WaitPoint*> to_resume_;  // wait points of callers whose responses were among them
  std::uint64_t last_request_ = 0;     // the greatest request id that was executed

  UnreadResponses unread_{context_.load, party_};
  FrameWriter writer_;  // corked while received frames are handled

  CallTable calls_;
  CallWindow window_{env_, calls_};
  std::uint64_t peer_executed_ = ~std::uint64_t(0);  // from its goodbye: greatest id that it executed
  Instant last_used_ = batch_at_;

  PeerTimeouts timeouts_{batch_at_};
  TransferProgress progress_{peer_.role == Role::member ? &context_.link : nullptr};
  DeadlineTimer timer_;

  ServedRequests requests_{env_.loop(), context_.load, party_};
  TaskGroup transport_{env_.loop()};  // the read loop and the write loop
};

template <class Method>
Task<Result<Reply<Method>>> Channel::call(typename Method::Request request, CallOptions options) {
  if (!has_space(options.payload.size(), Method::kInfo.priority)) {
    Instant deadline = env_.now() + options.timeout;
    CO_RETURN_IF_ERROR(co_await wait_for_space(options.payload.size(), deadline, env_.now()));
    options.timeout = deadline - env_.now();
  }
  Reply<Method> reply;
  AwaitedCall waiting(env_.loop(), Exchange(request, reply));
  CO_RETURN_IF_ERROR(start(waiting, Method::kInfo, Encodable(request), options.timeout, std::move(options.payload)));
  if (!waiting.finished()) co_await waiting.wait();
  CO_RETURN_IF_ERROR(waiting.take());
  co_return reply;
}

}  // namespace vnetfs::net

#include "net/typed_handlers.h"

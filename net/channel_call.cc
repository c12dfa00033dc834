// Channel: outgoing calls.
#include <algorithm>

#include "base/loop_scheduler.h"
#include "net/channel.h"

namespace vnetfs::net {

PendingCall::~PendingCall() { abandon(); }

void PendingCall::abandon() {
  if (channel_) channel_->abandon(*this);
}

Status AwaitedCall::answered(ByteView body, Buffer payload) {
  const Status decoded = exchange_.response.decode(body);
  exchange_.payload = std::move(payload);
  result_.emplace(decoded.ok() ? Status() : Error(Code::bad_message, "malformed response"));
  return decoded;
}

Status AwaitedCall::take() {
  abandon();
  return result_ ? std::move(*result_) : Code::cancelled;
}

Status Channel::start(PendingCall& call, const MethodInfo& method, Encodable request, Duration timeout, Buffer payload,
                      std::optional<std::uint16_t> partition) {
  if (!open()) return Error(Code::unreachable, std::string(close_reason_->message()));
  if (payload.size() > method.request_payload_max) {
    window_.notify();  // the space that this call may have waited for goes to the next one
    return Error(Code::too_large, "the payload exceeds the method's limit");
  }
  if (!window_.fits(payload.size(), method.priority))
    return Error(Code::busy, "too many calls to this peer").with_retry_after(kBusyRetryMs);
  auto bytes =
      writer_.add_request(method, calls_.next_id(), request, timeout, std::move(payload),
                          partition.value_or(LoopScheduler::payer(env_.loop())), partition ? kFlagPartition : 0);
  if (!bytes.ok()) window_.notify();
  RETURN_IF_ERROR(bytes);
  attach(call, method, timeout, *bytes);
  return Status();
}

Status Channel::notify(const MethodInfo& method, Encodable request, Buffer payload) {
  CHECK(open() && payload.size() <= method.request_payload_max);
  RETURN_IF_ERROR(writer_.add_request(method, kNoticeId, request, kCallTimeout, std::move(payload)));
  last_used_ = env_.now();
  if (!writer_.corked()) writer_.write_now();
  return Status();
}

void Channel::attach(PendingCall& call, const MethodInfo& method, Duration timeout, std::size_t bytes) {
  last_used_ = env_.now();
  if (calls_.count() == 0) timeouts_.call_begun(last_used_);
  const Instant deadline = last_used_ + std::clamp<Duration>(timeout, Duration(0), kCallTimeoutMax);
  call.channel_ = this;
  CallTable::Entry& entry = calls_.add(call, method, bytes, deadline);
  entry.timeout = deadline - last_used_;
  call.id_ = entry.id;
  context_.metrics.calls.add();
  timer_.set(deadline);
  window_.notify();
  // A single call need not wait for others to be sent with it.
  if (calls_.count() == 1 && !writer_.corked()) {
    writer_.write_now();
  } else {
    writer_.wake();
  }
}

PendingCall& Channel::detach(CallTable::Entry& entry) {
  PendingCall& call = calls_.remove(entry);
  call.channel_ = nullptr;
  if (open()) window_.notify();  // close() wakes all waiting calls afterwards
  return call;
}

void Channel::fail(CallTable::Entry& entry, Error error) {
  PendingCall& call = detach(entry);
  WaitPoint* waiting = call.waiting();
  call.failed(std::move(error));
  resume(waiting);
}

// Coroutines resume after all received frames were handled, so that their next requests are sent together.
void Channel::resume(WaitPoint* waiting) {
  // A caller that does not wait yet will find the result. Only the frame of a suspended coroutine is sure to exist
  // until the end of this batch.
  if (!waiting || !waiting->has_waiter()) return;
  if (writer_.corked()) {
    to_resume_.push_back(waiting);
  } else {
    waiting->wake();
  }
}

void Channel::abandon(PendingCall& call) {
  CallTable::Entry* entry = calls_.find(call.id_);
  CHECK(entry && entry->call == &call);
  const MethodInfo& method = *entry->method;
  detach(*entry);
  context_.metrics.calls_cancelled.add();
  forget(method, call.id_);
}

// The result of this call is no longer wanted. If the request was not sent yet it is removed from the queue, which
// would grow if the peer does not read. Otherwise the peer is told, with the same priority, so that the cancel frame
// cannot overtake the request.
void Channel::forget(const MethodInfo& method, std::uint64_t id) {
  if (writer_.queue().drop_request(method.priority, id)) return;
  writer_.send_control(Kind::cancel, id, method.priority);
}

void Channel::fail_calls() {
  const std::vector<std::uint64_t> unsent = writer_.queue().drop_requests();
  calls_.for_each([this, &unsent](CallTable::Entry& entry) {
    Error error = connection_lost(entry, unsent);
    context_.metrics.calls_interrupted.add();
    fail(entry, std::move(error));
  });
}

// The error of a call whose connection ended before the response.
Error Channel::connection_lost(const CallTable::Entry& entry, const std::vector<std::uint64_t>& unsent) const {
  std::string reason(close_reason_->message());
  bool never_left = std::binary_search(unsent.begin(), unsent.end(), entry.id);
  if (never_left || entry.id > peer_executed_) return Error(Code::unreachable, std::move(reason));
  return Error(entry.method->idempotent ? Code::closed : Code::outcome_unknown, std::move(reason));
}

}  // namespace vnetfs::net

// Channel: outgoing calls.
#include <algorithm>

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

Status Channel::start(PendingCall& call, const MethodInfo& method, Encodable request, Duration timeout,
                      Buffer payload) {
  RETURN_IF_ERROR(check_call(method, payload.size()));
  if (!window_.fits(payload.size(), method.priority))
    return Error(Code::busy, "too many calls to this peer").with_retry_after(kBusyRetryMs);
  FrameHeader header = request_header(method, timeout, !payload.empty());
  SendQueue& queue = writer_.queue();
  std::size_t before = queue.bytes();
  Status added = queue.add(method.priority, header, request, method.body_max, std::move(payload));
  if (!added.ok()) window_.notify();
  RETURN_IF_ERROR(std::move(added));
  attach(call, method, timeout, queue.bytes() - before);
  return Status();
}

Status Channel::check_call(const MethodInfo& method, std::size_t payload_size) {
  if (!open()) return Error(Code::unreachable, std::string(close_reason_->message()));
  if (payload_size <= method.request_payload_max) return Status();
  window_.notify();
  return Error(Code::too_large, "the payload exceeds the method's limit");
}

FrameHeader Channel::request_header(const MethodInfo& method, Duration timeout, bool payload) {
  auto ms = std::chrono::ceil<milliseconds>(std::clamp<Duration>(timeout, milliseconds(1), kCallTimeoutMax)).count();
  FrameHeader header;
  header.kind = static_cast<std::uint8_t>(Kind::request);
  header.method = method.number;
  header.deadline_ms = static_cast<std::uint32_t>(ms);
  header.request_id = calls_.next_id();
  if (payload && method.payload_checksum == PayloadChecksum::frame) header.flags = kFlagPayloadChecksum;
  return header;
}

void Channel::attach(PendingCall& call, const MethodInfo& method, Duration timeout, std::size_t bytes) {
  last_used_ = env_.now();
  if (calls_.count() == 0) timeouts_.call_begun(last_used_);
  const Instant deadline = last_used_ + std::clamp<Duration>(timeout, Duration(0), kCallTimeoutMax);
  call.channel_ = this;
  call.id_ = calls_.add(call, method, bytes, deadline).id;
  context_.metrics.calls.add();
  timer_.set(deadline);
  window_.notify();
  // A single call need not wait for others to be sent with it.
  if (calls_.count() == 1 && !handling_) {
    writer_.write_now();
  } else {
    wake_writer();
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
  if (handling_) {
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
  send_header(Kind::cancel, id, method.priority);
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

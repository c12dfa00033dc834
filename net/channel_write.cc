// Channel: responses and control frames.
#include "net/channel.h"

namespace vnetfs::net {

Task<void> Channel::write_loop() {
  Status written = co_await writer_.run();
  if (!written.ok()) {
    can_send_goodbye_ = false;
    close(std::move(written).error());
  }
  connection_->close();
  unread_.clear();
}

// While received frames are being handled, the writer is woken after the last of them.
void Channel::wake_writer() {
  if (!handling_) writer_.wake();
}

void Channel::batch_written(const SendQueue::Batch& batch) {
  context_.metrics.writes.add();
  context_.metrics.bytes_out.add(batch.bytes());
  unread_.remove(batch.answer_bytes());
  if (!unread_.must_stop_reading()) resume_reading_.wake();
}

// The response cannot be sent, though the request was executed.
void Channel::answer(const MethodInfo& method, std::uint64_t request, Encodable response, Buffer payload) {
  if (!open()) return;
  if (payload.size() > method.response_payload_max)
    return answer_error(method, request, Error(Code::too_large, "the payload exceeds the method's limit"));
  FrameHeader header = answer_header(Kind::response, method, request, !payload.empty());
  SendQueue& queue = writer_.queue();
  std::size_t before = queue.bytes();
  Status added =
      queue.add(method.priority, header, response, method.body_max, std::move(payload), unread_.free_space());
  if (!added.ok()) return answer_failed(method, request, std::move(added).error());
  answer_queued(queue.bytes() - before);
}

void Channel::answer(const MethodInfo& method, std::uint64_t request, const Error& error) {
  if (open()) answer_error(method, request, error);
}

void Channel::answer_failed(const MethodInfo& method, std::uint64_t request, Error error) {
  if (!error.is(Code::busy)) return answer_error(method, request, error);
  Code code = method.idempotent ? Code::busy : Code::outcome_unknown;
  answer_error(method, request, Error(code, "too many unread responses").with_retry_after(kBusyRetryMs));
}

FrameHeader Channel::answer_header(Kind kind, const MethodInfo& method, std::uint64_t request, bool payload) const {
  FrameHeader header;
  header.kind = static_cast<std::uint8_t>(kind);
  header.method = method.number;
  header.request_id = request;
  if (payload && method.payload_checksum == PayloadChecksum::frame) header.flags = kFlagPayloadChecksum;
  return header;
}

void Channel::answer_error(const MethodInfo& method, std::uint64_t request, const Error& error) {
  if (!open()) return;
  FrameHeader header = answer_header(Kind::error, method, request, false);
  std::size_t before = queued_bytes();
  Status added = writer_.queue().add(method.priority, header, ErrorBody(error), kErrorBodyMax, Buffer());
  CHECK(added.ok());
  answer_queued(queued_bytes() - before);
}

void Channel::answer_queued(std::size_t bytes) {
  unread_.add(bytes);
  wake_writer();
}

void Channel::send_header(Kind kind, std::uint64_t id, Priority priority) {
  FrameHeader header;
  header.kind = static_cast<std::uint8_t>(kind);
  header.request_id = id;
  std::size_t before = queued_bytes();
  writer_.queue().add(priority, header);
  answer_queued(queued_bytes() - before);
}

void Channel::send_goodbye() {
  GoodbyeBody goodbye;
  goodbye.code = static_cast<std::uint16_t>(close_reason_->code());
  goodbye.last_request = last_request_;
  goodbye.message = std::string(close_reason_->message().substr(0, kReasonMax));
  FrameHeader header;
  header.kind = static_cast<std::uint8_t>(Kind::goodbye);
  std::size_t before = queued_bytes();
  // The end of the lowest priority: after everything else.
  Status added = writer_.queue().add(Priority::bulk, header, goodbye, kGoodbyeBodyMax, Buffer());
  CHECK(added.ok());
  answer_queued(queued_bytes() - before);
}

}  // namespace vnetfs::net

#include "net/frame_writer.h"

#include <algorithm>

#include "net/large_transfers.h"

namespace vnetfs::net {

namespace {
FrameHeader header_of(Kind kind, const MethodInfo& method, std::uint64_t id, bool has_payload) {
  FrameHeader header{.kind = kind, .method = method.number, .request_id = id};
  if (has_payload && method.payload_checksum == PayloadChecksum::frame) header.flags = kFlagPayloadChecksum;
  return header;
}
}  // namespace

Result<std::size_t> FrameWriter::add_request(const MethodInfo& method, std::uint64_t id, Encodable request,
                                             Duration timeout, Buffer payload, std::uint16_t payer,
                                             std::uint16_t flags) {
  auto ms = std::chrono::ceil<milliseconds>(std::clamp<Duration>(timeout, milliseconds(1), kCallTimeoutMax)).count();
  FrameHeader header = header_of(Kind::request, method, id, !payload.empty());
  header.deadline_ms = static_cast<std::uint32_t>(ms);
  header.payer = payer;
  header.flags |= flags;
  const std::size_t before = queue_.bytes();
  RETURN_IF_ERROR(queue_.add(method.priority, header, request, method.body_max, std::move(payload)));
  return queue_.bytes() - before;
}

void FrameWriter::send_response(const MethodInfo& method, std::uint64_t id, Encodable response, Buffer payload) {
  if (payload.size() > method.response_payload_max)
    return send_error(method, id, Error(Code::too_large, "the payload exceeds the method's limit"));
  const FrameHeader header = header_of(Kind::response, method, id, !payload.empty());
  Status sent = send(method.priority, header, response, method.body_max, std::move(payload), unread_.free_space());
  if (sent.ok()) return;
  if (!sent.is(Code::busy)) return send_error(method, id, sent.error());
  // The request was executed, so the caller may repeat it only if it is idempotent.
  const Code code = method.idempotent ? Code::busy : Code::outcome_unknown;
  send_error(method, id, Error(code, "too many unread responses").with_retry_after(kBusyRetryMs));
}

void FrameWriter::send_error(const MethodInfo& method, std::uint64_t id, const Error& error) {
  const ErrorBody body(error);
  CHECK(send(method.priority, header_of(Kind::error, method, id, false), Encodable(body), kErrorBodyMax).ok());
}

void FrameWriter::send_control(Kind kind, std::uint64_t id, Priority priority) {
  queue_.add(priority, {.kind = kind, .request_id = id});
  unread_.add(kFrameHeaderSize);
  wake();
}

void FrameWriter::send_goodbye(const Error& reason, std::uint64_t last_request) {
  const ErrorBody error(reason);
  const GoodbyeBody goodbye{error.code, last_request, error.message};
  // The end of the lowest priority: after everything else.
  CHECK(send(Priority::bulk, {.kind = Kind::goodbye}, Encodable(goodbye), kGoodbyeBodyMax).ok());
}

Status FrameWriter::send(Priority priority, FrameHeader header, Encodable body, std::size_t body_max, Buffer payload,
                         std::size_t frame_max) {
  const std::size_t before = queue_.bytes();
  RETURN_IF_ERROR(queue_.add(priority, header, body, body_max, std::move(payload), frame_max));
  unread_.add(queue_.bytes() - before);
  bytes_sent_ += queue_.bytes() - before;
  wake();
  return Status();
}

Task<Status> FrameWriter::run() {
  while (true) {
    if (batch_.empty() && queue_.empty()) {
      if (finished_) co_return Status();
      co_await wake_.wait_uncancellable();
      continue;
    }
    if (batch_.empty()) queue_.take(batch_);
    write_begun_ = context_.env.now();
    writing_ = true;
    Status written = co_await write_batch(connection_, batch_);
    writing_ = false;
    end_batch();
    if (!written.ok()) co_return written;
  }
}

// The peer may invent its reports, so the size limits the time as well.
std::optional<Instant> FrameWriter::deadline(Instant progress, bool crowded) const {
  if (!writing_) return std::nullopt;
  const Instant latest = write_begun_ + seconds(std::max(batch_.bytes(), kWriteBatch) /
                                                (crowded ? kCrowdedBytesPerSecond : kSlowestBytesPerSecond));
  return std::clamp(progress, write_begun_, latest) + kWriteTimeout;
}

void FrameWriter::write_now() {
  if (!connection_.writes_now()) return wake_.wake();
  if (!batch_.empty() || queue_.empty()) return;
  queue_.take(batch_);
  if (is_large_transfer(connection_, batch_.bytes())) return wake_.wake();
  std::size_t written = connection_.write_now(batch_.pieces());
  if (written == batch_.bytes()) return end_batch();
  batch_.skip(written);
  wake_.wake();
}

void FrameWriter::end_batch() {
  context_.metrics.writes.add();
  context_.metrics.bytes_out.add(batch_.bytes());
  unread_.remove(batch_.answer_bytes());
  if (!unread_.must_stop_reading()) reader_.wake();
  queue_.clear(batch_);
}

}  // namespace vnetfs::net

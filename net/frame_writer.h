// Builds and writes the frames of a connection.
#pragma once

#include <optional>

#include "base/network.h"
#include "net/message_ref.h"
#include "net/network_context.h"
#include "net/send_queue.h"
#include "net/unread_responses.h"

namespace vnetfs::net {

// Frames that are ready at the same time are written together.
class FrameWriter {
 public:
  // All frames but requests count in `unread` until they are written. `reader` is woken when that permits reading.
  FrameWriter(NetworkContext& context, Connection& connection, std::uint8_t version, UnreadResponses& unread,
              WaitPoint& reader)
      : context_(context), connection_(connection), unread_(unread), reader_(reader), queue_(version) {}

  // Returns the size of the frame. Call wake() or write_now() afterwards.
  Result<std::size_t> add_request(const MethodInfo& method, std::uint64_t id, Encodable request, Duration timeout,
                                  Buffer payload, std::uint16_t payer = 0, std::uint16_t flags = 0);
  // Sends an error instead if the response exceeds a limit.
  void send_response(const MethodInfo& method, std::uint64_t id, Encodable response, Buffer payload);
  // The size of all responses so far, including those that are still queued.
  std::uint64_t bytes_sent() const { return bytes_sent_; }
  void send_error(const MethodInfo& method, std::uint64_t id, const Error& error);
  // A frame without a body.
  void send_control(Kind kind, std::uint64_t id, Priority priority = Priority::control);
  void send_goodbye(const Error& reason, std::uint64_t last_request);

  SendQueue& queue() { return queue_; }
  const SendQueue& queue() const { return queue_; }

  // Writes what is queued until finish() was called and nothing is left, or the connection fails.
  Task<Status> run();
  void finish() {
    finished_ = true;
    wake_.wake();
  }
  // Sends the queued frames after all coroutines that are ready now, which may queue more.
  void wake() {
    if (!corked_) wake_.wake();
  }
  // Between these calls frames are collected, and then written together.
  void cork() { corked_ = true; }
  void uncork() {
    corked_ = false;
    write_now();
  }
  bool corked() const { return corked_; }
  // Writes immediately if the connection supports it. run() writes the rest.
  void write_now();

  // The deadline of the write in progress, if there is one. `progress`: when the connection last made any.
  std::optional<Instant> deadline(Instant progress, bool crowded) const;

 private:
  Status send(Priority priority, FrameHeader header, Encodable body, std::size_t body_max, Buffer payload = Buffer(),
              std::size_t frame_max = SIZE_MAX);
  void end_batch();

  NetworkContext& context_;
  Connection& connection_;
  UnreadResponses& unread_;
  WaitPoint& reader_;
  SendQueue queue_;
  SendQueue::Batch batch_;  // being written, or empty
  WaitPoint wake_{context_.env.loop()};
  bool writing_ = false, finished_ = false, corked_ = false;
  Instant write_begun_;
  std::uint64_t bytes_sent_ = 0;
};

}  // namespace vnetfs::net

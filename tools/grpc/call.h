// One call of a client, as a stream of messages in both directions for a coroutine.
#pragma once

#include <google/protobuf/message.h>
#include <grpcpp/generic/async_generic_service.h>

#include "base/env.h"
#include "base/task_group.h"

namespace vnetfs::rpc {

using Message = google::protobuf::Message;

// The tag of an operation of the gRPC library. It must not be destroyed while that is pending.
class Completion {
 public:
  explicit Completion(Loop& loop) : completed_(loop) {}
  void* begin();
  void complete(bool ok);
  bool pending() const { return pending_; }
  // `end_of_stream` if the operation has failed. After other errors it is still pending.
  Task<Status> wait();
  // Cannot be cancelled. Returns whether the operation has succeeded.
  Task<bool> join();

 private:
  bool pending_ = false, ok_ = false;
  WaitPoint completed_;
};

// The value of the trailer `vortex-error`.
std::string error_name(const Error& error);

class Call {
 public:
  explicit Call(Env& env);
  // Waits for a client; false when the server has stopped. Otherwise serve() must follow.
  Task<bool> accept(grpc::AsyncGenericService& service, grpc::ServerCompletionQueue& queue);
  // Runs the handler, and sends and returns its result. Cancels it when the client is gone or its deadline has passed.
  Task<Status> serve(Task<Status> handler);

  Env& env() const { return env_; }
  const std::string& method() const { return context_.method(); }
  // Empty if it is missing.
  std::string_view header(const char* name) const;
  // All values, in the order in which they were sent.
  std::vector<std::string> headers(const char* name) const;
  // The name of its connection.
  std::string peer() const { return context_.peer(); }
  void cancel() { context_.TryCancel(); }
  // Whether the client may have had the same change executed by an earlier call.
  bool is_retry() const { return !header("vortex-retry").empty(); }

  // Raises the limit on messages for a call with a key. Others may send only a few KiB at once.
  void allow_large_messages();
  // These fail with `timed_out` if the client is too slow. `end_of_stream`: it has no more messages, or is gone.
  Task<Status> receive(Message& into);
  Task<Status> send(const Message& message);
  Task<Status> send(grpc::ByteBuffer serialized);
  // Waits as long as the connection lives.
  Task<Status> receive_whenever(Message& into);

  std::uint64_t received() const { return received_; }
  std::uint64_t sent() const { return sent_; }

 private:
  Task<void> respond(Task<Status> handler, Status& result);
  Task<Status> limit_wait(Task<Status> transfer);

  Env& env_;
  grpc::GenericServerContext context_;
  grpc::GenericServerAsyncReaderWriter stream_{&context_};
  grpc::ByteBuffer incoming_;
  Completion reading_, writing_, done_;
  std::uint64_t received_ = 0, sent_ = 0;
  std::uint64_t credited_ = 0;  // of these bytes, in `timeout_`
  std::size_t message_bytes_max_;
  Duration timeout_;  // for the next transfer
};

}  // namespace vnetfs::rpc

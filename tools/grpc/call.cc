#include "tools/grpc/call.h"

#include <grpcpp/impl/codegen/proto_utils.h>

#include "base/deadline.h"
#include "node/client/remote/remote_metadata_client.h"
#include "node/model/schema/quota.h"
#include "tools/grpc/frame_filter.h"
#include "tools/grpc/names.h"

namespace vnetfs::rpc {

namespace {

// As over HTTP: waiting for the client uses up its timeout, and each byte earns time at the minimum rate.
constexpr Duration kSlowClientTimeout = seconds(60);
constexpr std::uint64_t kRateMin = 4 * kKiB;
constexpr std::size_t kAnonymousMessageMax = 4 * kKiB;
// Clients accept 8 KiB of trailers, in which a byte may take three.
constexpr std::size_t kErrorTextMax = 1024;

constexpr std::pair<Code, grpc::StatusCode> kStatusCodes[] = {
    {Code::cancelled, grpc::CANCELLED},
    {Code::invalid_argument, grpc::INVALID_ARGUMENT},
    {Code::invalid_path, grpc::INVALID_ARGUMENT},
    {Code::bad_config, grpc::INVALID_ARGUMENT},
    {Code::bad_message, grpc::INVALID_ARGUMENT},
    {Code::end_of_stream, grpc::INVALID_ARGUMENT},
    {Code::too_large, grpc::OUT_OF_RANGE},
    {Code::not_found, grpc::NOT_FOUND},
    {Code::exists, grpc::ALREADY_EXISTS},
    {Code::permission_denied, grpc::PERMISSION_DENIED},
    {Code::unauthenticated, grpc::UNAUTHENTICATED},
    {Code::no_space, grpc::RESOURCE_EXHAUSTED},
    {Code::precondition_failed, grpc::ABORTED},
    {Code::not_empty, grpc::FAILED_PRECONDITION},
    {Code::is_directory, grpc::FAILED_PRECONDITION},
    {Code::not_directory, grpc::FAILED_PRECONDITION},
    {Code::in_use, grpc::FAILED_PRECONDITION},
    {Code::expired, grpc::FAILED_PRECONDITION},
    {Code::failed, grpc::FAILED_PRECONDITION},
    {Code::unknown_method, grpc::UNIMPLEMENTED},
    {Code::unsupported, grpc::UNIMPLEMENTED},
    {Code::damaged, grpc::DATA_LOSS},
};

grpc::StatusCode status_code_of(const Error& error) {
  for (const auto& [code, status] : kStatusCodes)
    if (error.is(code)) return status;
  return node::may_succeed(error) ? grpc::UNAVAILABLE : grpc::INTERNAL;
}

}  // namespace

std::string error_name(const Error& error) {
  return node::is_quota_exceeded(error) ? "quota_exceeded" : code_info(error.code()).name;
}

void* Completion::begin() {
  CHECK(!pending_);
  pending_ = true;
  return this;
}

void Completion::complete(bool ok) {
  pending_ = false;
  ok_ = ok;
  completed_.wake();
}

Task<Status> Completion::wait() {
  while (pending_) {
    const bool woken = co_await completed_.wait();
    if (!woken) co_return Code::cancelled;
  }
  co_return ok_ ? Status() : Status(Code::end_of_stream);
}

Task<bool> Completion::join() {
  while (pending_) co_await completed_.wait_uncancellable();
  co_return ok_;
}

Call::Call(Env& env)
    : env_(env),
      reading_(env.loop()),
      writing_(env.loop()),
      done_(env.loop()),
      message_bytes_max_(kAnonymousMessageMax),
      timeout_(kSlowClientTimeout) {}

Task<bool> Call::accept(grpc::AsyncGenericService& service, grpc::ServerCompletionQueue& queue) {
  context_.AsyncNotifyWhenDone(done_.begin());
  service.RequestCall(&context_, &stream_, &queue, &queue, reading_.begin());
  return reading_.join();
}

Task<Status> Call::serve(Task<Status> handler) {
  Status result;
  TaskGroup responding(env_.loop());
  responding.spawn(respond(std::move(handler), result));
  co_await done_.join();
  co_await responding.stop();
  co_await reading_.join();
  co_await writing_.join();
  co_return result;
}

Task<void> Call::respond(Task<Status> handler, Status& result) {
  result = co_await std::move(handler);
  if (writing_.pending() || !done_.pending()) co_return context_.TryCancel();
  grpc::Status status;
  if (!result.ok()) {
    const Error& error = result.error();
    context_.AddTrailingMetadata("vortex-error", error_name(error));
    status = grpc::Status(status_code_of(error), to_utf8(error.message().substr(0, kErrorTextMax)));
  }
  stream_.Finish(status, writing_.begin());
  const Status finished = co_await with_timeout(env_, kSlowClientTimeout, writing_.wait());
  if (finished.is(Code::timed_out)) context_.TryCancel();
}

std::string_view Call::header(const char* name) const {
  const auto found = context_.client_metadata().find(name);
  if (found == context_.client_metadata().end()) return {};
  return {found->second.data(), found->second.size()};
}

std::vector<std::string> Call::headers(const char* name) const {
  std::vector<std::string> values;
  for (auto [each, end] = context_.client_metadata().equal_range(name); each != end; ++each)
    values.emplace_back(each->second.data(), each->second.size());
  return values;
}

void Call::allow_large_messages() { message_bytes_max_ = kMessageBytesMax; }

Task<Status> Call::limit_wait(Task<Status> transfer) {
  const Instant deadline = env_.now() + timeout_;
  const Status status = co_await with_deadline(env_, deadline, std::move(transfer));
  if (status.is(Code::timed_out)) co_return Error(Code::timed_out, "the client is too slow");
  const std::uint64_t bytes = received_ + sent_ - std::exchange(credited_, received_ + sent_);
  const Duration earned = milliseconds(static_cast<std::int64_t>(bytes * 1000 / kRateMin));
  timeout_ = std::min(deadline - env_.now() + earned, kSlowClientTimeout);
  co_return status;
}

Task<Status> Call::receive(Message& into) { return limit_wait(receive_whenever(into)); }

Task<Status> Call::receive_whenever(Message& into) {
  if (reading_.pending() || !done_.pending()) co_return Code::cancelled;
  stream_.Read(&incoming_, reading_.begin());
  CO_RETURN_IF_ERROR(co_await reading_.wait());
  received_ += incoming_.Length();
  if (incoming_.Length() > message_bytes_max_) co_return Error(Code::too_large, "the message is too large");
  if (!grpc::SerializationTraits<Message>::Deserialize(&incoming_, &into).ok())
    co_return Error(Code::bad_message, "the message is not a valid " + into.GetTypeName());
  // An empty field takes two bytes in the message, and forty in memory.
  if (into.SpaceUsedLong() > 2 * message_bytes_max_)
    co_return Error(Code::too_large, "the message has too many fields");
  co_return Status();
}

Task<Status> Call::send(const Message& message) {
  const grpc::Slice bytes(message.SerializeAsString());
  return send(grpc::ByteBuffer(&bytes, 1));
}

Task<Status> Call::send(grpc::ByteBuffer serialized) {
  if (writing_.pending() || !done_.pending()) co_return Code::cancelled;
  sent_ += serialized.Length();
  stream_.Write(serialized, writing_.begin());
  co_return co_await limit_wait(writing_.wait());
}

}  // namespace vnetfs::rpc

// Channel: received frames.
#include <algorithm>
#include <array>
#include <cstdint>

#include "base/log.h"
#include "base/loop_scheduler.h"
#include "base/yield.h"
#include "net/channel.h"
#include "net/large_transfers.h"
#include "net/messages/admin.h"
#include "net/messages/basic.h"
#include "net/messages/recovery.h"
#include "net/messages/status.h"
#include "net/request_scheduler.h"

namespace vnetfs::net {

namespace {
// After this time, the other frames of a client wait for their next turn. One read can bring thousands of requests.
constexpr Duration kClientTimeSlice = milliseconds(2);

// The methods that help to find out why a cluster does not work, and to recover it. They are also
// served to clients whose access key cannot be looked up because a majority of the nodes is missing. Those for recovery
// require an administration key.
constexpr std::array kDiagnosticMethods = {Echo::kInfo.number,
                                           ListMembers::kInfo.number,
                                           ReportStatus::kInfo.number,
                                           ReportRecovery::kInfo.number,
                                           RecoverPartitions::kInfo.number,
                                           ListLosses::kInfo.number,
                                           ReviewLostChunks::kInfo.number,
                                           ReleaseLostFiles::kInfo.number};

// Whether the request ends the rest of a node. Other requests of members are routine, or lead to a commit.
bool is_work(const MethodInfo& method, Role caller, LoopPayer payer) {
  if (caller == Role::member) return payer != 0 || method.priority == Priority::bulk;
  // Idle clients keep asking for the members.
  return method.number != ListMembers::kInfo.number;
}

Task<void> respond_if_refused(Channel& channel, const MethodInfo& method, std::uint64_t id, Task<Status> scheduled) {
  const Status ran = co_await std::move(scheduled);
  if (!ran.ok() && channel.finish(id)) channel.answer(method, id, ran.error());
}

constexpr int kPayerBits = 16;

std::uint64_t id_of_pause(LoopPayer payer, Duration time) {
  return static_cast<std::uint64_t>(time / std::chrono::microseconds(1)) << kPayerBits | payer;
}

void obey_pause(Loop& loop, std::uint64_t id) {
  LoopScheduler::pause(loop, static_cast<LoopPayer>(id), std::chrono::microseconds(id >> kPayerBits));
}
}  // namespace

Task<void> Channel::read_loop() {
  while (open()) {
    if (unread_.must_stop_reading()) {
      context_.metrics.reading_stopped.add();
      co_await resume_reading_.wait_uncancellable();
      continue;
    }
    if (more_frames_) {
      Status taken = handle_frames();
      if (!taken.ok()) close_malformed(std::move(taken).error());
      if (more_frames_ && !unread_.must_stop_reading()) co_await yield(env_.loop());
      continue;
    }
    MutableBytes free_space = parser_.free_space();
    const std::size_t frame_size = parser_.under_way();
    auto size = co_await read_into(*connection_, free_space, parser_);
    if (!open()) break;
    if (!size.ok()) {
      can_send_goodbye_ = false;
      bool ended = size.is(Code::end_of_stream);
      close(ended ? Error(Code::closed, "closed by the peer") : std::move(size).error());
      break;
    }
    parser_.received(*size);
    const Instant previous = std::exchange(batch_at_, env_.now());
    timeouts_.received(batch_at_, *size);
    if (const auto report = progress_.received(*size, frame_size, previous, batch_at_))
      writer_.send_control(Kind::pong, *report);
    context_.metrics.reads.add();
    context_.metrics.bytes_in.add(*size);
    more_frames_ = true;
  }
}

void Channel::close_malformed(Error error) {
  if (!open()) return;
  context_.metrics.malformed.add();
  env_.log().warn("net", "closing connection: protocol error", Field("peer", peer_.address.to_string()),
                  Field("role", to_string(peer_.role)), Field("error", error));
  close(std::move(error));
}

// Frames that arrive together are handled together, and their responses are sent together.
Status Channel::handle_frames() {
  std::uint64_t count = 0;
  Status status;
  writer_.cork();
  more_frames_ = false;
  const bool time_sliced = peer_.role != Role::member;
  const Instant slice_ends = env_.now() + kClientTimeSlice;
  while (open()) {
    if (unread_.must_stop_reading() || (time_sliced && count > 0 && env_.now() >= slice_ends)) {
      more_frames_ = true;
      break;
    }
    auto next = parser_.next();
    if (!next.ok()) {
      status = std::move(next).error();
      break;
    }
    Frame* frame = *next;
    if (frame && !requests_.charge(requests_.admitted_bytes())) frame->refused = true;
    if (!frame && !requests_.charge(parser_.arrived())) frame = &parser_.refuse();
    if (!frame) break;
    ++count;
    status = handle(*frame);
    if (!status.ok()) break;
  }
  parser_.release();
  // Called by the run queue directly, so the coroutines can resume here.
  for (std::size_t i = 0; i < to_resume_.size(); ++i) to_resume_[i]->wake_now();
  to_resume_.clear();
  writer_.uncork();
  context_.metrics.frames_in.add(count);
  // Releases the memory of a burst soon, even if no other deadline is near.
  if (parser_.memory() + writer_.queue().spare_memory() > kIdleBufferBytes) timer_.set(batch_at_ + kBufferIdleTime);
  return status;
}

bool Channel::admit(const FrameHeader& header) {
  if (header.kind == Kind::response) return calls_.find(header.request_id) != nullptr;
  if (header.kind != Kind::request) return true;
  std::size_t bytes = kFrameHeaderSize + header.body_length + header.payload_length;
  if (!serves(header)) return false;
  // A member cannot learn that its notice was refused.
  if (header.request_id != kNoticeId || peer_.role != Role::member) {
    if (!requests_.fits(bytes, context_.dispatcher.describe(header.method)->priority) || unread_.busy()) return false;
    if (env_.buggify("net.answer_busy")) return false;
  }
  requests_.admit(bytes, batch_at_);
  return true;
}

bool Channel::serves(const FrameHeader& header) const {
  const MethodInfo* method = context_.dispatcher.describe(header.method);
  if (!method || !peer_.may_call(*method)) return false;
  return !peer_.unconfirmed || std::ranges::count(kDiagnosticMethods, header.method) > 0;
}

Status Channel::handle(Frame& frame) {
  switch (frame.header.kind) {
    case Kind::request: {
      Status status = handle_request(frame);
      requests_.end_admitted();
      return status;
    }
    case Kind::response:
    case Kind::error:
      return handle_answer(frame);
    case Kind::cancel:
      if (requests_.cancel(frame.header.request_id)) context_.metrics.requests_cancelled.add();
      return Status();
    case Kind::ping:
      writer_.send_control(Kind::pong, frame.header.request_id);
      return Status();
    case Kind::pong:
      handle_pong(frame.header.request_id);
      return Status();
    case Kind::pause:
      if (peer_.role == Role::member) obey_pause(env_.loop(), frame.header.request_id);
      return Status();
    case Kind::redirect:
      if (context_.on_redirect) context_.on_redirect(Redirect::in(frame.header.request_id));
      return Status();
    case Kind::goodbye:
      return handle_goodbye(frame);
  }
  return Code::bad_message;
}

Status Channel::handle_request(Frame& frame) {
  const FrameHeader& header = frame.header;
  context_.metrics.requests.add();
  last_used_ = batch_at_;
  if (frame.refused) {
    refuse(header);
    return Status();
  }
  const MethodInfo& method = *context_.dispatcher.describe(header.method);
  Duration timeout = std::min<Duration>(milliseconds(header.deadline_ms), kCallTimeoutMax);
  Instant deadline = (follows_progress(method) ? batch_at_ : requests_.admitted_at()) + timeout;
  if (deadline <= batch_at_) {
    context_.metrics.requests_expired.add();
    answer(method, header.request_id, Error(Code::timed_out, "the deadline passed before execution"));
    return Status();
  }
  const Handler* handler = context_.dispatcher.find(header.method);
  if (!handler) {
    answer(method, header.request_id, Error(Code::unknown_method, "the method is not supported by this node"));
    return Status();
  }
  if (requests_.running(header.request_id)) return Error(Code::bad_message, "request id in use");
  last_request_ = std::max(last_request_, header.request_id);
  if ((header.flags & kFlagPartition) != 0) name_leader(header.payer);
  RequestContext context(this, &peer_, deadline, header.request_id, std::move(frame.payload));
  // The time of a bulk request follows its bytes, which other limits share.
  const LoopPayer payer = peer_.role == Role::member && method.priority == Priority::normal ? header.payer : 0;
  context.payer = payer;
  if (is_work(method, peer_.role, payer)) env_.loop().rest().not_before(batch_at_ + kRestAfter);
  RemoteStep step(env_.loop(), payer);
  Status served = handler->serve(*this, std::move(context), frame.body);
  const Duration pause = step.end(method.idempotent ? RemoteStep::Effect::reads : RemoteStep::Effect::commits);
  if (pause > Duration(0) && open()) writer_.send_control(Kind::pause, id_of_pause(payer, pause));
  return served;
}

void Channel::name_leader(std::uint16_t partition) {
  const std::optional<NodeId> leader = context_.other_leader ? context_.other_leader(partition) : std::nullopt;
  const std::uint64_t id = leader ? Redirect{partition, leader->prefix()}.id() : 0;
  if (id != 0) writer_.send_control(Kind::redirect, id);
}

void Channel::refuse(const FrameHeader& header) {
  if (!context_.dispatcher.describe(header.method))
    return answer(unlisted_method(header.method), header.request_id,
                  Error(Code::unknown_method, "the node does not know method " + std::to_string(header.method) +
                                                  "; it may run an older version"));
  const MethodInfo& method = *context_.dispatcher.describe(header.method);
  if (!peer_.may_call(method)) {
    context_.metrics.refused_permission.add();
    std::string text = std::string(method.name) + " is not permitted for the role " + to_string(peer_.role);
    if (method.caller == Caller::admin) text = "permission denied: an administration key is required";
    return answer(method, header.request_id, Error(Code::permission_denied, std::move(text)));
  }
  context_.metrics.refused_busy.add();
  if (!serves(header)) {
    Error unconfirmed(Code::too_few_nodes,
                      "access keys cannot be checked, because a majority of the nodes that store them is missing or "
                      "damaged (see 'vortex doctor'), or this is a node's recovery.key, which serves only for "
                      "diagnostics and recovery");
    return answer(method, header.request_id, std::move(unconfirmed).with_retry_after(kUnconfirmedRetryMs));
  }
  answer(method, header.request_id, Error(Code::busy).with_retry_after(kBusyRetryMs));
}

void Channel::spawn(std::uint64_t request, const MethodInfo& method, Instant deadline, Task<void> task) {
  timer_.set(deadline);
  RequestScheduler* scheduler = peer_.role == Role::client ? context_.scheduler : nullptr;
  if (!scheduler || !scheduler->concerns(peer_)) return requests_.spawn(request, method, deadline, std::move(task));
  Task<Status> scheduled = scheduler->run(peer_, method, requests_.admitted_bytes(), std::move(task));
  requests_.spawn(request, method, deadline, respond_if_refused(*this, method, request, std::move(scheduled)));
}

Status Channel::handle_answer(Frame& frame) {
  std::uint64_t id = frame.header.request_id;
  CallTable::Entry* entry = calls_.find(id);
  if (!entry) {
    if (!calls_.was_used(id)) return Error(Code::bad_message, "response to an unknown request");
    context_.metrics.stale_answers.add();
    return Status();
  }
  if (entry->method->number != frame.header.method)
    return Error(Code::bad_message, "response for another method than requested");
  last_used_ = batch_at_;
  if (frame.header.kind == Kind::response) {
    PendingCall& call = detach(*entry);
    resume(call.waiting());
    return call.answered(frame.body, std::move(frame.payload));
  }
  auto error = decode<ErrorBody>(frame.body);
  if (!error.ok()) {
    fail(*entry, Error(Code::bad_message, "malformed response"));
    return std::move(error).error();
  }
  fail(*entry, error->to_error());
  return Status();
}

void Channel::handle_pong(std::uint64_t id) {
  if (progress_.take_report(id, batch_at_) || peer_.role != Role::member) return;
  if (CallTable::Entry* renewed = calls_.find(id)) renewed->deadline = batch_at_ + renewed->timeout;
}

Status Channel::handle_goodbye(const Frame& frame) {
  ASSIGN_OR_RETURN(GoodbyeBody goodbye, decode<GoodbyeBody>(frame.body));
  peer_executed_ = goodbye.last_request;
  can_send_goodbye_ = false;
  std::string text = "closed by the peer: " + goodbye.message;
  close(Error::from_number(goodbye.code, std::move(text)));
  return Status();
}

}  // namespace vnetfs::net

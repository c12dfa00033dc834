#include "dht/groups/log_scrub.h"

#include "base/deadline.h"
#include "base/log.h"

namespace vnetfs::dht::groups {

namespace {
constexpr Duration kLogScrubPeriod = std::chrono::hours(6);
// A replica keeps its entries in the log until they are committed. If that takes longer, the next pass tries again.
constexpr Duration kLogRepairPause = milliseconds(500), kLogRepairWithin = std::chrono::minutes(1);
}  // namespace

void LogScrub::request() {
  requested_ = true;
  found_damage_ = false;
  request_.notify_all();
}

Task<void> LogScrub::run() {
  for (Status status; !status.is(Code::cancelled);) {
    if (!requested_) status = co_await with_timeout<void>(context_.env, kLogScrubPeriod, request_.notified());
    if (status.is(Code::cancelled)) break;
    requested_ = false;
    running_ = true;
    status = co_await pass();
    running_ = false;
  }
}

Task<Status> LogScrub::pass() {
  const Status verified = co_await context_.log->verify(needed_from_);
  if (!verified.is(Code::damaged)) co_return verified;
  found_damage_ = true;
  context_.env.log().error("raft", "the log is damaged; writing checkpoints in its place",
                           Field("why", verified.error()));
  const wal::Lsn end = context_.log->end();
  for (const Instant deadline = context_.env.now() + kLogRepairWithin; checkpoint_before(end);) {
    if (context_.env.now() >= deadline) co_return Code::timed_out;
    CO_RETURN_IF_ERROR(co_await sleep_for(context_.env, kLogRepairPause));
  }
  needed_from_ = end;
  co_return Status();
}

bool LogScrub::checkpoint_before(wal::Lsn position) {
  bool any = false;
  for (const auto& [id, group] : replicas_.all()) {
    if (!group->checkpointing && group->needed_from() < position) context_.want_checkpoint(*group);
    any = any || group->checkpointing;
  }
  return any;
}

}  // namespace vnetfs::dht::groups

// Channel: one timer for the deadlines of calls and requests, unresponsive peers and lingering.
#include <algorithm>

#include "net/channel.h"

namespace vnetfs::net {

namespace {
// Deadlines within this interval are handled together.
constexpr Duration kGrain = milliseconds(1);
}  // namespace

void Channel::check_deadlines() {
  Instant now = env_.now();
  if (!open()) {
    Instant next = check_linger(now);
    if (next > now) timer_.set(next);
    return;
  }
  Instant next = std::min({expire_calls(now), expire_requests(now), check_peer(now)});
  parser_.shrink();
  writer_.queue().shrink();
  if (open()) timer_.set(std::max(next, now + kGrain));
}

Instant Channel::expire_calls(Instant now) {
  Instant next = Instant::max();
  calls_.for_each([this, now, &next](CallTable::Entry& entry) {
    if (entry.deadline > now) {
      next = std::min(next, entry.deadline);
      return;
    }
    context_.metrics.calls_timed_out.add();
    forget(*entry.method, entry.id);
    fail(entry, Code::timed_out);
  });
  return next;
}

Instant Channel::expire_requests(Instant now) {
  return requests_.expire(now, [this](std::uint64_t id, const MethodInfo& method) {
    context_.metrics.requests_expired.add();
    answer_error(method, id, Code::timed_out);
  });
}

Instant Channel::check_peer(Instant now) {
  PeerTimeouts::Activity activity;
  activity.write_by = writer_.deadline();
  activity.reads = !unread_.must_stop_reading();
  activity.frame_size = parser_.under_way();
  activity.frame = parser_.ended() + 1;
  if (requests_.admitted_bytes() > 0) activity.frame_begun = requests_.admitted_at();
  const PeerTimeouts::Verdict verdict = timeouts_.check(activity, now, timer_.delay());
  if (verdict.failure) {
    can_send_goodbye_ = can_send_goodbye_ && verdict.reachable;
    close(Error(Code::timed_out, verdict.failure));
  }
  if (verdict.ping) send_ping();
  return verdict.next;
}

void Channel::check_alive() {
  if (!open()) return;
  const Instant now = env_.now();
  if (timeouts_.suspect(now)) send_ping();
  timer_.set(now + kSuspectPingTimeout - kDeadlineRecheck);
}

Duration Channel::silence(Duration timeout) {
  if (!open() || calls_.count() == 0) return Duration(0);
  const PeerTimeouts::Silence silence = timeouts_.silence(env_.now(), timeout);
  if (silence.ping) send_ping();
  return silence.length;
}

// What was not sent by now is dropped.
Instant Channel::check_linger(Instant now) {
  if (now < linger_until_) return linger_until_;
  connection_->close();
  return now;
}

}  // namespace vnetfs::net

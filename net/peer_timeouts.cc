#include "net/peer_timeouts.h"

#include <algorithm>

namespace vnetfs::net {

namespace {

PeerTimeouts::Verdict failed(const char* why, bool reachable) { return {.failure = why, .reachable = reachable}; }

}  // namespace

void PeerTimeouts::received(Instant now, std::size_t bytes) {
  last_received_ = now;
  ping_sent_ = false;
  period_bytes_ += bytes;
  if (seconds(period_bytes_ / kSlowestBytesPerSecond) < kReadTimeout) return;
  period_at_ = now;
  period_bytes_ = 0;
}

// A check that is late itself proves nothing.
bool PeerTimeouts::expired(Expiry& expiry, Instant deadline, Instant now, Duration late) {
  if (now < deadline) return false;
  if (expiry.deadline != deadline || late >= kDeadlineRecheck) expiry = {deadline, now + kDeadlineRecheck};
  return now >= expiry.confirm_at;
}

PeerTimeouts::Verdict PeerTimeouts::check(const Activity& activity, Instant now, Duration late) {
  Verdict verdict;
  if (activity.write_by) {
    if (expired(write_expiry_, *activity.write_by, now, late))
      return failed("the peer does not read its messages", false);
    verdict.next = std::max(*activity.write_by, now + kDeadlineRecheck);
  }
  if (!activity.reads) {
    frame_seen_ = 0;
    verdict.next = std::min(verdict.next, now + kPingAfter);
    return verdict;
  }
  // An incomplete frame takes memory, possibly from all connections, and each of its bytes counts as a sign of life.
  if (activity.frame_size > 0) {
    const Instant frame_by = frame_deadline(activity, now);
    if (expired(frame_expiry_, frame_by, now, late)) return failed("the peer did not complete a message in time", true);
    verdict.next = std::min(verdict.next, std::max(frame_by, now + kDeadlineRecheck));
  }
  if (ping_sent_) {
    const Instant answer_by = ping_at_ + kPingTimeout - kDeadlineRecheck;
    if (expired(ping_expiry_, answer_by, now, late)) return failed("the peer does not respond", false);
    verdict.next = std::min(verdict.next, std::max(answer_by, now + kDeadlineRecheck));
  } else if (now >= last_received_ + kPingAfter) {
    verdict.ping = ping_sent_ = true;
    ping_at_ = now;
    verdict.next = std::min(verdict.next, now + kPingTimeout);
  } else {
    verdict.next = std::min(verdict.next, last_received_ + kPingAfter);
  }
  return verdict;
}

Instant PeerTimeouts::frame_deadline(const Activity& activity, Instant now) {
  if (frame_seen_ != activity.frame) {
    frame_seen_ = activity.frame;
    frame_at_ = activity.frame_begun.value_or(now);
  }
  const Instant latest = frame_at_ + seconds(activity.frame_size / kCrowdedBytesPerSecond);
  if (activity.crowded && period_at_ > latest) return latest + kReadTimeout;
  return std::max(frame_at_, period_at_) + kReadTimeout;
}

bool PeerTimeouts::suspect(Instant now) {
  const Instant asked = now - (kPingTimeout - kSuspectPingTimeout);
  const bool ping = !ping_sent_;
  ping_at_ = ping ? asked : std::min(ping_at_, asked);
  ping_sent_ = true;
  return ping;
}

PeerTimeouts::Silence PeerTimeouts::silence(Instant now, Duration timeout) {
  const Instant heard = std::max(last_received_, waiting_since_);
  Silence silence;
  if (now < heard + timeout) return silence;
  // Only what follows the ping counts, since this process may have been suspended before. The ping has no timeout:
  // over a slow connection, the response may take long.
  if (asked_at_ <= heard) {
    asked_at_ = now;
    silence.ping = true;
  }
  silence.length = timeout + (now - asked_at_);
  return silence;
}

}  // namespace vnetfs::net

#include "net/channel.h"

#include <algorithm>

#include "base/log.h"
#include "net/request_scheduler.h"

namespace vnetfs::net {

namespace {
// Deadlines within this interval are handled together.
constexpr Duration kGrain = milliseconds(1);

// Handshakers without version negotiation (in tests) use this program's version.
std::uint8_t version_of(const PeerInfo& peer) {
  return peer.version == 0 ? kVersion : static_cast<std::uint8_t>(peer.version);
}
}  // namespace

Channel::Channel(NetworkContext& context, AuthenticatedConnection authenticated)
    : context_(context),
      env_(context.env),
      peer_(std::move(authenticated.peer)),
      party_(
          context.load.enter(peer_.role != Role::member, peer_.share(), peer_.rights && peer_.rights->administrator())),
      connection_(std::move(authenticated.connection)),
      parser_(*this, version_of(peer_)),
      writer_(context, *connection_, version_of(peer_), unread_, resume_reading_),
      timer_(env_, [this] { check_deadlines(); }) {}

Channel::~Channel() {
  CHECK(window_.waiting() == 0 && calls_.count() == 0 && requests_.empty());
  context_.load.leave(party_);
}

void Channel::confirm(std::shared_ptr<const AccessRights> rights) {
  peer_.rights = std::move(rights);
  peer_.unconfirmed = false;
}

Task<void> Channel::run() {
  context_.metrics.channels.add(1);
  transport_.spawn(read_loop());
  transport_.spawn(write_loop());
  timer_.set(timeouts_.last_received() + kPingAfter);
  if (open()) {
    context_.tell_proven(peer_);
    bool woken = co_await ended_.wait();
    if (!woken) close(Error(Code::closed, "shutting down"));
  }
  co_await requests_.join();
  co_await transport_.join();
  co_await window_.join();
  requests_.end_admitted();
  timer_.cancel();
  context_.metrics.channels.add(-1);
}

Task<void> Channel::wait_closed() {
  if (open()) co_await closed_.wait();
}

void Channel::close(Error reason) {
  if (!open()) return;
  close_reason_.emplace(std::move(reason));
  env_.log().debug("net", "connection closed", Field("peer", peer_.address.to_string()), Field("id", peer_.id),
                   Field("reason", *close_reason_));
  fail_calls();
  requests_.cancel_all();
  window_.close();
  resume_reading_.wake();
  if (can_send_goodbye_) {
    writer_.send_goodbye(*close_reason_, last_request_);
    linger_until_ = env_.now() + kLinger;
    timer_.set(linger_until_);
  } else {
    connection_->close();
  }
  writer_.finish();
  closed_.wake();
  ended_.wake();
}

Task<void> Channel::write_loop() {
  Status written = co_await writer_.run();
  if (!written.ok()) {
    can_send_goodbye_ = false;
    close(std::move(written).error());
  }
  connection_->close();
  unread_.clear();
}

void Channel::answer(const MethodInfo& method, std::uint64_t request, Encodable response, Buffer payload) {
  if (!open() || request == kNoticeId) return;
  const std::uint64_t before = writer_.bytes_sent();
  writer_.send_response(method, request, response, std::move(payload));
  if (context_.scheduler && peer_.role == Role::client)
    context_.scheduler->responded(peer_, method, writer_.bytes_sent() - before);
}

void Channel::answer(const MethodInfo& method, std::uint64_t request, const Error& error) {
  if (open() && request != kNoticeId) writer_.send_error(method, request, error);
}

// One timer serves the deadlines of calls and requests, unresponsive peers and lingering.
void Channel::check_deadlines() {
  Instant now = env_.now();
  if (!open()) {
    if (now < linger_until_) return timer_.set(linger_until_);
    return connection_->close();  // drops what was not sent by now
  }
  Instant next = std::min({expire_calls(now), expire_requests(now), check_peer(now)});
  parser_.shrink();
  writer_.queue().shrink();
  if (open()) timer_.set(std::max(next, now + kGrain));
}

// A handler that hangs gains nothing by this: its own side ends the request in time.
Instant Channel::moved_deadline(const MethodInfo& method, Instant deadline, Duration timeout) const {
  if (peer_.role != Role::member || !follows_progress(method) || last_progress() + timeout <= deadline) return deadline;
  return last_progress() + timeout + context_.link.stall_allowance();
}

void Channel::renew(std::uint64_t request, Duration timeout) {
  if (open() && request != kNoticeId && requests_.renew(request, env_.now() + timeout))
    writer_.send_control(Kind::pong, request);
}

Instant Channel::expire_calls(Instant now) {
  Instant next = Instant::max();
  calls_.for_each([this, now, &next](CallTable::Entry& entry) {
    const Instant deadline =
        entry.deadline > now ? entry.deadline : moved_deadline(*entry.method, entry.deadline, entry.timeout);
    if (deadline > now) {
      next = std::min(next, deadline);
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
    answer(method, id, Code::timed_out);
  });
}

Instant Channel::check_peer(Instant now) {
  auto crowded = [this](std::size_t Load::Usage::* bytes) {
    return party_.guest && context_.load.all().*bytes > context_.load.guest_bytes_max() / 4 * 3 &&
           party_.used.*bytes > 2 * kPayloadMax;
  };
  PeerTimeouts::Activity activity{.write_by = writer_.deadline(last_progress(), crowded(&Load::Usage::answer_bytes)),
                                  .reads = !unread_.must_stop_reading(),
                                  .frame_size = parser_.under_way(),
                                  .frame = parser_.ended() + 1,
                                  .crowded = crowded(&Load::Usage::bytes)};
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

}  // namespace vnetfs::net

#include "net/peers.h"

#include <algorithm>
#include <utility>

#include "base/deadline.h"
#include "base/log.h"

namespace vnetfs::net {

namespace {
// Requests may travel at this rate before the first report of progress arrives.
constexpr std::size_t kUnmeasuredBytesPerSecond = 64 * kKiB;
// Unless other requests take the link, that report arrives within this time, however much is on its way.
constexpr Duration kFirstReportWithin = seconds(5);
constexpr Duration kDistantPeerRoundTrip = milliseconds(30);
// With the retransmissions of a few lost packets.
constexpr int kHandshakeRoundTrips = 20;
constexpr Duration kRepeatedHandshakeTimeout = seconds(15);
constexpr std::size_t kSmallRequestMax = 2 * kKiB, kControlBacklogMin = 96 * kKiB, kControlBacklogMax = 4 * kMiB;

// On a slow link, the contents of small files would keep the renewals of sessions and leases waiting. On a distant one,
// they do not change connections with the measured rate, since TCP needs seconds to follow.
bool would_clog(const Channel* control, const Exchange& exchange, const LinkMeter& link, bool distant) {
  if (!control || !follows_progress(exchange.method)) return false;
  const std::size_t window =
      distant ? kControlBacklogMin : link.window(Direction::send, seconds(1), kControlBacklogMin, kControlBacklogMax);
  if (window == kControlBacklogMax) return false;
  const std::size_t size = encode(exchange.request).size();
  return size > kSmallRequestMax && control->call_bytes() + size > window;
}

// For how long the link explains that a peer with these bytes of requests is silent. Only while other transfers advance
// can they be waiting for their half of it.
Duration time_on_link(std::size_t bytes, const LinkMeter& link, Instant now) {
  const Duration at_worst = seconds(bytes / kUnmeasuredBytesPerSecond), stall = link.stall_allowance();
  const Instant progress = std::max(link.last_progress(Direction::send), link.last_progress(Direction::receive));
  if (now >= progress + kFirstReportWithin)
    return std::min(at_worst, kFirstReportWithin) + std::min(stall, kFirstReportWithin);
  const std::size_t half_rate = link.window(Direction::send, milliseconds(500), kUnmeasuredBytesPerSecond, kGiB);
  return std::clamp<Duration>(kFirstReportWithin, seconds(bytes / half_rate), at_worst) + stall;
}
}  // namespace

Peers::Peers(NetworkContext& context, Handshaker& handshaker)
    : context_(context), env_(context.env), handshaker_(handshaker), users_left_(env_.loop()), tasks_(env_.loop()) {}

class Peers::Use {
 public:
  Use(Peers& peers, Peer& peer) : peers_(peers), peer_(peer) {
    ++peers_.users_;
    ++peer_.users;
  }
  ~Use() {
    --peer_.users;
    if (--peers_.users_ == 0) peers_.users_left_.wake();
  }
  Use(const Use&) = delete;
  Use& operator=(const Use&) = delete;

 private:
  Peers& peers_;
  Peer& peer_;
};

Task<void> Peers::stop() {
  stopped_ = true;
  for (auto& [key, peer] : peers_)
    for (Link& link : peer->links) link.changed.notify_all();
  co_await tasks_.stop();
  while (users_ > 0) co_await users_left_.wait_uncancellable();
}

Peers::Key Peers::key_of(const Target& to) {
  return to.id.is_zero() ? Key(NodeId(), to.address) : Key(to.id, Address());
}

Channel* Peers::open_channel(const Target& to, Purpose purpose) {
  auto found = peers_.find(key_of(to));
  if (found == peers_.end()) return nullptr;
  Channel* channel = found->second->link(purpose).channel.get();
  return channel && channel->open() ? channel : nullptr;
}

Result<Peers::Peer*> Peers::find_or_add(const Target& to) {
  Key key = key_of(to);
  auto found = peers_.find(key);
  if (found == peers_.end()) {
    if (to.address.host.empty())
      return Error(Code::unreachable, "the address of node " + to.id.short_hex() + " is unknown");
    if (peers_.size() >= kPeersMax) forget_unused(Instant::max());
    if (peers_.size() >= kPeersMax) return Error(Code::busy, "too many peers").with_retry_after(kBusyRetryMs);
    found = peers_.emplace(key, std::make_unique<Peer>(env_, to)).first;
  }
  Peer& peer = *found->second;
  if (!to.address.host.empty() && to.address != peer.target.address) {
    peer.target.address = to.address;
    // Failures of the old address do not apply to the new one.
    for (Link& link : peer.links) {
      link.failures = 0;
      link.not_before = Instant();
    }
  }
  return &peer;
}

Task<Status> Peers::send(Target to, const Exchange& exchange, CallOptions options) {
  const Duration timeout = std::min(options.timeout, kCallTimeoutMax);
  const Instant called = env_.now();
  Instant deadline = called + timeout;
  for (bool last_try = false;; last_try = true) {
    Purpose purpose = purpose_of(exchange.method);
    Channel* channel = open_channel(to, purpose);
    if (purpose == Purpose::control && would_clog(channel, exchange, context_.link, all_distant())) {
      purpose = Purpose::bulk;
      channel = open_channel(to, purpose);
    }
    if (!channel) {
      last_try = true;
      CO_ASSIGN_OR_RETURN(channel, co_await this->channel(to, purpose, deadline));
    }
    for (bool fits = channel->has_space(options.payload.size(), exchange.method.priority); !fits;) {
      const Status waited = co_await channel->wait_for_space(options.payload.size(), deadline, called);
      deadline = channel->moved_deadline(exchange.method, deadline, timeout);
      if (waited.ok()) break;
      if (!waited.is(Code::timed_out) || env_.now() >= deadline) co_return waited;
      fits = !channel->open() || channel->has_space(options.payload.size(), exchange.method.priority);
    }
    const Instant begun = env_.now();
    AwaitedCall waiting(env_.loop(), exchange);
    Status sent = channel->start(waiting, exchange.method, exchange.request, deadline - begun, options.payload,
                                 options.partition);
    if (sent.is(Code::unreachable) && !last_try) continue;
    if (!sent.ok()) co_return sent;
    if (!waiting.finished()) co_await waiting.wait();
    Status result = waiting.take();
    if (result.ok()) add_round_trip(to, env_.now() - begun);
    bool lost = result.is(Code::unreachable) || (exchange.method.idempotent && result.is(Code::closed));
    // A call that has outlived its deadline was making progress.
    if (lost && follows_progress(exchange.method) && env_.now() > deadline) deadline = env_.now() + timeout;
    if (last_try || !lost || env_.now() >= deadline) co_return result;
  }
}

Task<Result<Channel*>> Peers::channel(Target to, Purpose purpose, Instant deadline) {
  CO_ASSIGN_OR_RETURN(Peer * peer, find_or_add(to));
  Use use(*this, *peer);
  Link& link = peer->link(purpose);
  while (true) {
    if (stopped_) co_return Error(Code::closed, "shutting down");
    if (link.open()) co_return link.channel.get();
    std::uint64_t failed_before = link.failed_attempts;
    if (!link.busy) CO_RETURN_IF_ERROR(begin_connecting(*peer, purpose));
    // It may have failed immediately.
    if (link.failed_attempts != failed_before) co_return link.error;
    if (link.open()) co_return link.channel.get();
    if (link.changed.size() >= kWaitingCallsMax)
      co_return Error(Code::busy, "too many calls to this peer").with_retry_after(kBusyRetryMs);
    CO_RETURN_IF_ERROR(co_await link.changed.wait(deadline));
    if (link.failed_attempts != failed_before) co_return link.error;
  }
}

Status Peers::begin_connecting(Peer& peer, Purpose purpose) {
  Link& link = peer.link(purpose);
  Instant now = env_.now();
  if (now < link.not_before) {
    auto wait = std::chrono::ceil<milliseconds>(link.not_before - now).count();
    Error error(link.error.code(), std::string(link.error.message()));
    return std::move(error).with_retry_after(static_cast<std::uint32_t>(wait));
  }
  if (links_ + connecting_ >= context_.limits.links && !make_space())
    return Error(Code::busy, "too many open connections").with_retry_after(kBusyRetryMs);
  link.busy = true;
  link.begun = now;
  ++connecting_;
  if (!std::exchange(cleaning_up_, true)) tasks_.spawn(clean_up());
  tasks_.spawn(maintain(peer, purpose));
  return Status();
}

// Maintains one link, from connecting until it can be connected again.
Task<void> Peers::maintain(Peer& peer, Purpose purpose) {
  Link& link = peer.link(purpose);
  auto authenticated = co_await connect(peer, purpose);
  --connecting_;
  if (!authenticated.ok()) {
    context_.metrics.connects_failed.add();
    link.busy = false;
    ++link.failed_attempts;
    failed(peer, link, std::move(authenticated).error(), false);
    co_return;
  }
  context_.metrics.connects.add();
  context_.member_hosts.add(authenticated->peer.address.host);
  Instant begun = env_.now();
  auto channel = std::make_shared<Channel>(context_, std::move(*authenticated));
  link.channel = channel;
  link.closed_by_us = false;
  ++links_;
  tasks_.spawn(run_channel(channel));
  link.changed.notify_all();
  co_await channel->wait_closed();
  link.channel.reset();
  link.busy = false;
  if (link.closed_by_us || tasks_.cancelled()) {
    link.failures = 0;
    link.changed.notify_all();
    co_return;
  }
  bool stable = env_.now() - begun >= kStableConnectionAge;
  if (stable) link.failures = 0;
  Error why(Code::unreachable, std::string(channel->close_reason().message()));
  failed(peer, link, std::move(why), stable);
}

// A channel ends with its last handler, which may be long after it was closed.
Task<void> Peers::run_channel(std::shared_ptr<Channel> channel) {
  co_await channel->run();
  --links_;
}

Task<Result<AuthenticatedConnection>> Peers::connect(Peer& peer, Purpose purpose) {
  Link& link = peer.link(purpose);
  link.rejected_ids.clear();
  auto authenticated = co_await connect_to(peer.target, purpose, link);
  if (!authenticated.ok()) co_return std::move(authenticated).error();
  if (std::ranges::contains(link.rejected_ids, authenticated->peer.id)) {
    authenticated->connection->close();
    co_return Error(Code::permission_denied, "the peer is no longer a member");
  }
  co_return std::move(*authenticated);
}

Task<Result<AuthenticatedConnection>> Peers::connect_to(Target to, Purpose purpose, Link& link) {
  std::optional<NodeId> expected;
  if (!to.id.is_zero()) expected = to.id;
  const Instant begun = env_.now();
  auto connecting = env_.network().connect(to.address);
  CO_ASSIGN_OR_RETURN(auto connection, co_await with_timeout(env_, kConnectTimeout, std::move(connecting)));
  const Duration round_trip = env_.now() - begun;  // includes the queues of the link and of this process
  add_round_trip(to, round_trip);
  Duration timeout = kConnectTimeout;
  if (context_.extends_handshakes) {
    if (link.was_slow) timeout = kRepeatedHandshakeTimeout;
    timeout += std::max<Duration>(kHandshakeRoundTrips * round_trip, context_.link.stall_allowance());
  }
  const Instant deadline = begun + std::min(timeout, kHandshakeTimeout);
  auto handshake = handshaker_.as_client(std::move(connection), expected, purpose);
  auto authenticated = co_await with_deadline(env_, deadline, std::move(handshake));
  link.was_slow = authenticated.is(Code::timed_out);
  co_return authenticated;
}

// A stable connection may be replaced immediately; one that broke early counts as a failed attempt.
void Peers::failed(Peer& peer, Link& link, Error error, bool stable) {
  std::string address = peer.target.address.to_string();
  if (error.is(Code::timed_out)) {
    link.error = Error(Code::unreachable, "no response from " + address);
  } else {
    link.error = std::move(error).with_context(address);
  }
  auto delay =
      std::min<Duration>(context_.backoff_max, kBackoffMin * (std::int64_t(1) << std::min(link.failures, 16u)));
  double jitter = 0.5 + env_.random().unit();
  link.not_before = env_.now() + std::chrono::duration_cast<Duration>(delay * jitter);
  ++link.failures;
  if (stable) link.not_before = env_.now();
  link.changed.notify_all();
  env_.log().debug("net", "connection failed", Field("peer", address), Field("id", peer.target.id),
                   Field("error", link.error), Field("failures", link.failures));
  if (!on_down_ || tasks_.cancelled()) return;
  // The observer may make calls, which can remove this peer.
  NodeId id = peer.target.id;
  Error told = link.error;
  on_down_(id, told);
}

void Peers::close(const NodeId& id, const Error& reason) {
  // Includes peers that were called by address only.
  for (auto& [key, peer] : peers_)
    for (Link& link : peer->links) {
      if (link.busy && !link.channel) link.rejected_ids.push_back(id);
      if (link.channel && link.channel->peer().id == id) link.close(reason);
    }
}

void Peers::renew(const NodeId& id, Purpose purpose, const Error& reason) {
  auto found = peers_.find(Key(id, Address()));
  if (found == peers_.end()) return;
  Link& link = found->second->link(purpose);
  link.not_before = env_.now();
  if (link.channel) link.close(reason);
}

void Peers::add_round_trip(const Target& to, Duration time) {
  context_.link.add_round_trip(time);
  if (const auto found = peers_.find(key_of(to)); found != peers_.end())
    found->second->round_trip = std::min(time, found->second->round_trip.value_or(time));
}

bool Peers::is_distant(const NodeId& id) const {
  const auto found = peers_.find(Key(id, Address()));
  return found != peers_.end() && found->second->round_trip >= kDistantPeerRoundTrip;
}

bool Peers::all_distant() const {
  bool measured = false;
  for (const auto& [key, peer] : peers_) {
    if (!peer->round_trip) continue;
    if (*peer->round_trip < kDistantPeerRoundTrip) return false;
    measured = true;
  }
  return measured;
}

Instant Peers::last_progress(const NodeId& id) {
  const Channel* channel = connected(id, Purpose::bulk);
  return channel ? channel->last_progress() : Instant();
}

void Peers::check_alive(const NodeId& id) {
  auto found = peers_.find(Key(id, Address()));
  if (found == peers_.end()) return;
  for (Link& link : found->second->links)
    if (link.channel) link.channel->check_alive();
}

std::vector<Peers::SilentPeer> Peers::silent_peers(Duration at_least) {
  std::vector<SilentPeer> silent;
  for (auto& [key, peer] : peers_) {
    SilentPeer one{peer->target};
    std::size_t bytes = 0;
    for (Link& link : peer->links) {
      const bool connecting = link.busy && !link.channel && link.changed.size() > 0;
      if (connecting) one.silent = std::max<Duration>(one.silent, env_.now() - link.begun);
      if (!link.channel) continue;
      one.silent = std::max(one.silent, link.channel->silence(at_least));
      bytes = std::max(bytes, link.channel->call_bytes());
      one.target.id = link.channel->peer().id;
    }
    one.sending = time_on_link(bytes, context_.link, env_.now());
    if (one.silent >= at_least) silent.push_back(std::move(one));
  }
  return silent;
}

void Peers::give_up(const Target& to) {
  for (auto& [key, peer] : peers_) {
    if (peer->target.address != to.address) continue;
    for (Link& link : peer->links) {
      const Error silent(Code::unreachable, "no response from " + to.address.to_string());
      if (link.channel) link.channel->close(silent);
      if (link.channel || !link.busy) continue;
      ++link.failed_attempts;
      link.error = silent;
      link.changed.notify_all();
    }
  }
}

void Peers::close_if_idle(const Target& to) {
  auto found = peers_.find(key_of(to));
  if (found == peers_.end()) return;
  Link& link = found->second->link(Purpose::control);
  if (found->second->users > 0 || !link.open() || !link.channel->idle()) return;
  link.close(Error(Code::closed, "no longer needed"));
}

Task<void> Peers::clean_up() {
  while (true) {
    Status slept = co_await routine_pause(env_, std::min(kCleanupPeriod, idle_close_ / 2));
    if (!slept.ok()) break;
    Instant now = env_.now();
    for (auto& [key, peer] : peers_)
      for (Link& link : peer->links)
        if (link.channel && link.channel->idle() && now >= link.channel->last_used() + idle_close_)
          link.close(Error(Code::closed, "idle"));
    forget_unused(now);
  }
}

// Removes peers without connections, users and recent failures.
void Peers::forget_unused(Instant now) {
  auto unused = [now](const auto& entry) {
    return entry.second->users == 0 && std::ranges::all_of(entry.second->links, [now](const Link& link) {
             return !link.busy && now >= link.not_before + kIdleTimeout;
           });
  };
  std::erase_if(peers_, unused);
}

// Closes the connection that was idle for the longest time. Returns false if none is idle.
bool Peers::make_space() {
  if (links_ + connecting_ >= context_.limits.links + kLinksClosingMax) return false;
  Link* oldest = nullptr;
  std::size_t open = 0;
  for (auto& [key, peer] : peers_)
    for (Link& link : peer->links) {
      if (!link.open()) continue;
      ++open;
      if (!link.channel->idle()) continue;
      if (!oldest || link.channel->last_used() < oldest->channel->last_used()) oldest = &link;
    }
  // Enough connections are closing already.
  if (open + connecting_ < context_.limits.links) return true;
  if (!oldest) return false;
  oldest->close(Error(Code::closed, "replaced by a new connection"));
  return true;
}

}  // namespace vnetfs::net

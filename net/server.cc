#include "net/server.h"

#include "base/deadline.h"
#include "base/log.h"

namespace vnetfs::net {

Server::Server(NetworkContext& context, Handshaker& handshaker)
    : context_(context),
      env_(context.env),
      handshaker_(handshaker),
      limiter_(env_, context.member_hosts),
      tasks_(env_.loop()) {}

Status Server::listen(const Address& at) {
  CHECK(!listener_);
  ASSIGN_OR_RETURN(listener_, env_.network().listen(at));
  tasks_.spawn(accept_loop());
  return Status();
}

Task<void> Server::stop() {
  stopping_ = true;
  if (listener_) listener_->close();
  co_await tasks_.stop();
}

Task<void> Server::accept_loop() {
  while (true) {
    auto connection = co_await listener_->accept();
    if (connection.ok()) {
      context_.metrics.accepted.add();
      start_handshake(std::move(*connection));
      continue;
    }
    if (stopping_ || connection.is(Code::cancelled)) break;
    // Possibly out of file descriptors: retry.
    context_.metrics.accept_failed.add();
    env_.log().warn("net", "cannot accept a connection", Field("error", connection.error()));
    Status slept = co_await sleep_for(env_, kAcceptRetry);
    if (!slept.ok()) break;
  }
}

void Server::adopt(std::unique_ptr<Connection> connection) {
  if (listener_ && !stopping_) start_handshake(std::move(connection));
}

void Server::start_handshake(std::unique_ptr<Connection> connection) {
  if (handshakes_.size() >= context_.limits.handshakes && !cancel_handshake()) return;
  HandshakeLimiter::Host& host = limiter_.add(connection->peer().host);
  HandshakeEntry entry = handshakes_.insert(handshakes_.end(), {host, limiter_.has_members(host), revocation_count_});
  tasks_.spawn(serve(std::move(connection), entry), entry->task);
}

// Cancels a handshake to make room for another: the oldest one of the host with the most handshakes, hosts of members
// last. So connections that never authenticate cannot keep others out. Returns false if all are being cancelled
// already.
bool Server::cancel_handshake() {
  auto worse = [](const Handshake& a, const Handshake& b) {
    return a.from_member_host != b.from_member_host ? b.from_member_host : a.host.handshakes > b.host.handshakes;
  };
  Handshake* worst = nullptr;
  for (Handshake& one : handshakes_)
    if (!one.evicted && (!worst || worse(one, *worst))) worst = &one;
  if (!worst) return false;
  context_.metrics.handshakes_evicted.add();
  worst->evicted = true;
  tasks_.cancel(worst->task);
  return true;
}

Task<void> Server::serve(std::unique_ptr<Connection> connection, HandshakeEntry entry) {
  std::string address = connection->peer().to_string();
  auto authenticated = co_await authenticate(std::move(connection), entry);
  // No await between here and adding the channel to the list, so that no revocation is missed.
  std::optional<Error> rejection;
  if (authenticated.ok()) rejection = revoked_since(entry->revocations_before, authenticated->peer);
  if (authenticated.ok() && entry->evicted) rejection = Error(Code::busy, "too many connections");
  end_handshake(entry);
  if (!authenticated.ok()) {
    context_.metrics.handshakes_failed.add();
    env_.log().info("net", "connection rejected", Field("peer", address), Field("error", authenticated.error()));
    co_return;
  }
  co_await run_channel(std::move(*authenticated), std::move(rejection));
}

Task<Result<AuthenticatedConnection>> Server::authenticate(std::unique_ptr<Connection> connection,
                                                           HandshakeEntry entry) {
  Instant deadline = env_.now() + kHandshakeTimeout;
  HandshakeLimiter::Wait wait = limiter_.try_start(entry->host);
  if (wait != HandshakeLimiter::Wait::none) {
    context_.metrics.handshakes_delayed.add();
    CO_RETURN_IF_ERROR(co_await with_timeout<void>(env_, kConnectTimeout, limiter_.wait_for_limits(entry->host, wait)));
  }
  Task<Result<AuthenticatedConnection>> handshake = handshaker_.as_server(std::move(connection));
  co_return co_await with_deadline<AuthenticatedConnection>(env_, deadline, std::move(handshake));
}

void Server::end_handshake(HandshakeEntry entry) {
  limiter_.remove(entry->host);
  handshakes_.erase(entry);
  std::uint64_t needed = handshakes_.empty() ? revocation_count_ : handshakes_.front().revocations_before;
  while (!revocations_.empty() && revocations_.front().number <= needed) revocations_.pop_front();
}

Task<void> Server::run_channel(AuthenticatedConnection authenticated, std::optional<Error> rejection) {
  std::string host = authenticated.peer.address.host;
  Channel channel(context_, std::move(authenticated));
  Load::Party& party = channel.party();
  const ConnectionLimits& limits = context_.limits;
  const bool fits = channels_.size() < limits.accepted && context_.load.connection_fits(party, limits.guests);
  if (!rejection && !fits) rejection = Error(Code::busy, "too many connections");
  if (rejection) {
    channel.close(std::move(*rejection));
    co_await channel.run();
    co_return;
  }
  if (!party.guest) context_.member_hosts.add(host);
  context_.load.add(party, &Load::Usage::connections, 1);
  auto listed = channels_.emplace(channel.peer().credential, &channel);
  co_await channel.run();
  channels_.erase(listed);
  context_.load.remove(party, &Load::Usage::connections, 1);
}

bool Server::Revocation::matches(const PeerInfo& peer) const {
  if (access_key.empty()) return peer.id == id;
  return peer.role == Role::client && peer.credential == access_key;
}

void Server::close_channels(const NodeId& id, const Error& reason) {
  revoke({++revocation_count_, id, std::string(), reason});
}

std::set<std::string> Server::keys() const {
  std::set<std::string> keys;
  for (const auto& [credential, channel] : channels_)
    if (channel->peer().role == Role::client && channel->open()) keys.insert(credential);
  return keys;
}

std::optional<PeerInfo> Server::client_with(const std::string& access_key) const {
  for (auto [each, end] = channels_.equal_range(access_key); each != end; ++each) {
    const Channel* channel = each->second;
    const PeerInfo& peer = channel->peer();
    if (peer.role == Role::client && !peer.unconfirmed && channel->open()) return peer;
  }
  return std::nullopt;
}

std::set<std::string> Server::unconfirmed_keys() const {
  std::set<std::string> keys;
  for (const auto& [credential, channel] : channels_)
    if (channel->peer().unconfirmed && channel->open()) keys.insert(credential);
  return keys;
}

void Server::confirm_key(const std::string& access_key, std::shared_ptr<const AccessRights> rights) {
  for (auto [each, end] = channels_.equal_range(access_key); each != end; ++each)
    if (each->second->peer().role == Role::client) each->second->confirm(rights);
}

void Server::close_key(const std::string& access_key, const Error& reason) {
  CHECK(!access_key.empty());
  revoke({++revocation_count_, NodeId(), access_key, reason});
}

void Server::revoke(Revocation revocation) {
  for (const auto& [credential, channel] : channels_)
    if (revocation.matches(channel->peer())) channel->close(revocation.reason);
  if (handshakes_.empty()) return;
  if (revocations_.size() < kRevocationsMax) return revocations_.push_back(std::move(revocation));
  // Too many to remember: all handshakes in progress must start again.
  revocations_.clear();
  for (Handshake& one : handshakes_) {
    one.evicted = true;
    tasks_.cancel(one.task);
  }
}

std::optional<Error> Server::revoked_since(std::uint64_t before, const PeerInfo& peer) const {
  for (const Revocation& revocation : revocations_)
    if (revocation.number > before && revocation.matches(peer)) return revocation.reason;
  return std::nullopt;
}

}  // namespace vnetfs::net

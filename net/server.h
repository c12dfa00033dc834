// Accepts connections, authenticates them and serves their requests.
#pragma once

#include <deque>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/task_group.h"
#include "net/channel.h"
#include "net/handshake_limiter.h"

namespace vnetfs::net {

class Server {
 public:
  Server(NetworkContext& context, Handshaker& handshaker);

  // It must outlive all connections.
  void schedule_with(RequestScheduler& scheduler) { context_.scheduler = &scheduler; }
  // See NetworkContext::other_leader.
  void name_leaders_with(decltype(NetworkContext::other_leader) find) { context_.other_leader = std::move(find); }
  // Starts accepting.
  Status listen(const Address& at);
  // Serves a connection as if it had been accepted.
  void adopt(std::unique_ptr<Connection> connection);
  bool listening() const { return listener_ != nullptr; }
  // With the actual port, if 0 was requested. Only after listen().
  Address local() const { return listener_->local(); }

  // Closes all connections; returns when every handler has ended.
  Task<void> stop();

  std::size_t channels() const { return channels_.size(); }
  std::size_t handshakes() const { return handshakes_.size(); }
  // The ids of the access keys of all connected clients.
  std::set<std::string> keys() const;
  // The peer of some open connection with this access key, once the key is confirmed.
  std::optional<PeerInfo> client_with(const std::string& access_key) const;
  // Closes the connections of a peer that is no longer welcome, including those whose handshake is in progress. Record
  // the decision first: later handshakes are accepted.
  void close_channels(const NodeId& id, const Error& reason);
  // The same for the ids of keys that could not be looked up yet; see PeerInfo::unconfirmed.
  std::set<std::string> unconfirmed_keys() const;
  // All connections with this key get these rights, and are confirmed.
  void confirm_key(const std::string& access_key, std::shared_ptr<const AccessRights> rights);
  // The same as close_channels() for all clients with this access key.
  void close_key(const std::string& access_key, const Error& reason);

 private:
  struct Handshake {
    HandshakeLimiter::Host& host;
    const bool from_member_host;  // members have connected from this host
    const std::uint64_t revocations_before;
    bool evicted = false;
    TaskGroup::Handle task;
  };
  // A node id or an access key that is no longer accepted.
  struct Revocation {
    bool matches(const PeerInfo& peer) const;
    std::uint64_t number;
    NodeId id;               // if there is no key
    std::string access_key;  // empty: the id applies
    Error reason;
  };
  using HandshakeEntry = std::list<Handshake>::iterator;

  Task<void> accept_loop();
  void start_handshake(std::unique_ptr<Connection> connection);
  bool cancel_handshake();
  Task<void> serve(std::unique_ptr<Connection> connection, HandshakeEntry entry);
  Task<Result<AuthenticatedConnection>> authenticate(std::unique_ptr<Connection> connection, HandshakeEntry entry);
  void end_handshake(HandshakeEntry entry);
  Task<void> run_channel(AuthenticatedConnection authenticated, std::optional<Error> rejection);
  void revoke(Revocation revocation);
  std::optional<Error> revoked_since(std::uint64_t before, const PeerInfo& peer) const;

  NetworkContext& context_;
  Env& env_;
  Handshaker& handshaker_;
  std::unique_ptr<Listener> listener_;
  bool stopping_ = false;
  HandshakeLimiter limiter_;
  std::list<Handshake> handshakes_;                // oldest first
  std::multimap<std::string, Channel*> channels_;  // by credential; each lives in the frame of its serve()
  std::deque<Revocation> revocations_;             // since the oldest handshake in progress began
  std::uint64_t revocation_count_ = 0;
  TaskGroup tasks_;
};

}  // namespace vnetfs::net

// A client's connection to a cluster: access key, connections, and the list of members.
#pragma once

#include <map>
#include <vector>

#include "base/decrease.h"
#include "base/lru_cache.h"
#include "base/task_group.h"
#include "net/memory_credentials.h"
#include "net/messages/admin.h"
#include "net/messages/status.h"
#include "net/peers.h"
#include "net/secure_handshaker.h"
#include "node/client/remote/leader_routes.h"
#include "node/client/remote/remote_holders.h"
#include "node/client/remote/remote_metadata_client.h"
#include "node/model/access/access_key.h"

namespace vnetfs::node {

struct SessionOptions {
  std::vector<Address> addresses;  // of any members; at least one
  AccessKeyText key;
  std::string credential;  // in place of the id of the key; usually empty
  net::Transport transport = net::Transport::tls;
  // How often the list of members is refreshed while the client is idle.
  Duration refresh = seconds(5);
  std::shared_ptr<RouteTable> routes;  // to share it with other sessions on the same loop

  SessionOptions() {}
};

// Sends requests to one node, the gateway, and chooses another one when it fails or stops responding.
class Session final : public NodeSelector, public ClusterView {
 public:
  Session(Env& env, SessionOptions options);
  ~Session() override;

  // Connects to a member and gets the list of all members.
  Task<Status> connect(Duration timeout);
  Task<void> stop();

  net::Peers& peers() { return peers_; }
  std::string key_id() const { return options_.key.id(); }
  // The members at the last refresh. Valid after connect().
  const net::ListMembersResponse& members() const { return members_; }
  // Refreshes the list of members now.
  Task<Status> refresh(Duration timeout);

  // Sends a message that any node can answer to the gateway, or to another node when that is unreachable.
  template <class Method>
  Task<Result<typename Method::Response>> ask(typename Method::Request request, Duration timeout);
  // These sections (net::status) of the status of all nodes that can be reached.
  Task<Result<net::StatusReport>> report(std::uint32_t sections, Duration timeout);

  // The gateway or, when many requests are in flight, other nodes in turn, so that a busy client does not load a single
  // node.
  net::Target next() override;
  // Chooses a node like next(), but does not count the request, so ended() must not follow.
  net::Target any_member();
  void ended(const net::Target&) override { decrease(in_flight_); }
  Route route_for(std::string_view path) override;
  void failed(const net::Target& target, const Error& error) override;
  const dht::Ring& ring() override { return ring_; }
  net::Target target(const NodeId& node) override;
  Task<void> discover(NodeId node, Instant deadline) override;
  bool dead(const NodeId& node) override;
  bool declared_dead(const NodeId& node) override;
  net::FailureDomains domains(const NodeId& node) override;
  std::string name(const NodeId& node) override;
  void renew_read_hold(const Id& file) override;
  TokenCache* tokens() override { return &tokens_; }
  const net::Target* pacer() override { return members_.paced ? &gateway_ : nullptr; }
  void refused_token(const ChunkId& chunk, const net::Target& node) override;
  std::optional<net::Target> take_refuser(const ChunkId& chunk) override;

 private:
  struct Search;
  Task<Status> send(const net::Exchange& exchange, Duration timeout);
  // Asks these nodes for the list of members, one after another without waiting long for any of them. The first one
  // that responds becomes the gateway. Otherwise returns the error of the last one.
  Task<Status> search(std::vector<net::Target> nodes, Duration timeout);
  Task<void> ask_for_members(Search& search, net::Target node, Duration timeout);
  void learn(net::ListMembersResponse members);
  const net::Member* member(const NodeId& id) const;
  // Nothing if it should not be used.
  std::optional<net::Target> leader_target(const NodeId& leader) const;
  bool is_sound(const net::Member& member) const;
  bool failed_recently(const Address& address) const;
  std::vector<net::Target> candidates() const;
  void choose_helpers();
  Task<void> keep_fresh();
  Task<void> watch();

  Env& env_;
  const SessionOptions options_;
  net::Dispatcher dispatcher_;
  net::MemoryCredentials credentials_;
  net::SecureHandshaker handshaker_;
  net::NetworkContext net_context_;
  net::Peers peers_;
  net::Target gateway_;
  std::vector<net::Target> helpers_;  // in addition to the gateway
  std::size_t in_flight_ = 0, turn_ = 0;
  Instant active_until_{};
  net::ListMembersResponse members_;
  std::map<NodeId, std::size_t> member_index_;  // index in members_
  std::map<Address, Instant> failures_;         // when requests of this client to the node last failed
  dht::Ring ring_;
  TokenCache tokens_;
  // Refused tokens of which the node is remembered: more than a client reads at once.
  static constexpr std::size_t kRefusersMax = 4096;
  LruCache<ChunkId, net::Target> refusers_{kRefusersMax};  // of chunks whose tokens were refused and not renewed yet
  net::WaitQueue refresh_early_;
  LeaderRoutes routes_{env_, *this, options_.routes};
  TaskGroup tasks_;
};

// The ring over the members that store data, by their capacities and zones.
dht::Ring ring_of(const net::ListMembersResponse& members);

template <class Method>
Task<Result<typename Method::Response>> Session::ask(typename Method::Request request, Duration timeout) {
  net::Reply<Method> reply;
  const net::Exchange exchange(request, reply);
  CO_RETURN_IF_ERROR(co_await send(exchange, timeout));
  co_return std::move(reply.response);
}

}  // namespace vnetfs::node

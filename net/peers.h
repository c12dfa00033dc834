// Calls to other nodes. Connections are made on demand, kept while they are used, and replaced when they break.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/task_group.h"
#include "net/channel.h"

namespace vnetfs::net {

// The node to call. A zero id accepts any node at the address; an empty address means the last known one.
struct Target {
  NodeId id;
  Address address;

  Target() = default;
  Target(const NodeId& node, Address at) : id(node), address(std::move(at)) {}
  explicit Target(Address at) : address(std::move(at)) {}
};

class Peers {
 public:
  Peers(NetworkContext& context, Handshaker& handshaker);

  // Like Channel::call, and connects if necessary; all within the timeout. If an existing connection breaks, the
  // request is sent once more over a new one, provided that it was not executed or is idempotent. Further errors:
  // `unreachable`, also while the next attempt to connect is delayed (with the remaining time), and the errors of the
  // handshake.
  template <class Method>
  Task<Result<Reply<Method>>> call(Target to, typename Method::Request request, CallOptions options = CallOptions());
  // The same without types. The exchange must outlive the call.
  Task<Status> send(Target to, const Exchange& exchange, CallOptions options);

  // An open channel, for several calls in a row. It may close at any time: after waiting for anything but the response
  // to a call, do not use the pointer any more.
  Task<Result<Channel*>> channel(Target to, Purpose purpose, Instant deadline);

  // The open connection to a node, or null. It may close at any time: use it immediately.
  Channel* connected(const NodeId& id, Purpose purpose) { return open_channel(Target(id, Address()), purpose); }
  // Closes a connection that appears to be broken, and permits an immediate attempt to reconnect.
  void renew(const NodeId& id, Purpose purpose, const Error& reason);

  const LinkMeter& link_meter() const { return context_.link; }
  // Whether even the shortest round trip to this node takes as long as between two sites; and that for all nodes.
  bool is_distant(const NodeId& id) const;
  bool all_distant() const;
  // See Channel::last_progress(); for the bulk connection.
  Instant last_progress(const NodeId& id);

  // Other members report that this node is dead: its open connections are checked, so that pending calls fail soon if
  // it is.
  void check_alive(const NodeId& id);

  // A node that has sent nothing for some time, though calls wait for it.
  struct SilentPeer {
    Target target;
    Duration silent{};
    Duration sending{};  // the time that the requests may take to arrive over a slow connection
  };
  // Those that were silent for this long. They are pinged, so that nodes which are only busy are not listed for long.
  std::vector<SilentPeer> silent_peers(Duration at_least);
  // The node does not respond: closes its connections, and calls that wait for one fail immediately.
  void give_up(const Target& to);

  // Called when a connection to a node broke or could not be made, unless this side closed it. The node can be called
  // again immediately, though handlers of the old connection may still be running.
  void on_down(std::function<void(const NodeId&, const Error&)> observer) { on_down_ = std::move(observer); }
  // Closes the connections to a node that is no longer a member.
  void close(const NodeId& id, const Error& reason);

  // Closes the control connection to this target if it is idle: for callers that do not need it again soon.
  void close_if_idle(const Target& to);
  // True if there is an open control connection that this node made.
  bool connected(const Target& to) { return open_channel(to, Purpose::control) != nullptr; }
  // How long an idle connection is kept (default: kIdleTimeout).
  void set_idle_close(Duration after) { idle_close_ = after; }

  // Closes all connections.
  Task<void> stop();
  std::size_t connections() const { return links_; }
  std::size_t known() const { return peers_.size(); }

 private:
  // One of the two connections to a peer, for control or bulk.
  struct Link {
    explicit Link(Env& env) : changed(env) {}
    bool open() const { return channel && channel->open(); }
    void close(const Error& reason) {
      closed_by_us = true;
      channel->close(reason);
    }
    std::shared_ptr<Channel> channel;   // shared with run_channel(), which may end later
    bool busy = false;                  // maintain() is running
    std::vector<NodeId> rejected_ids;   // ids that were passed to close() while connecting
    bool closed_by_us = false;          // this side closed it
    bool was_slow = false;              // the last handshake has timed out
    std::uint32_t failures = 0;         // consecutive failures
    std::uint64_t failed_attempts = 0;  // total number of failed attempts to connect
    Instant begun;                      // time of the last attempt
    Instant not_before;                 // time of the next attempt
    Error error{Code::unreachable};
    WaitQueue changed;
  };
  struct Peer {
    Peer(Env& env, Target to) : target(std::move(to)), links{Link(env), Link(env)} {}
    Target target;
    std::array<Link, 2> links;           // indexed by Purpose
    std::size_t users = 0;               // coroutines that use this peer
    std::optional<Duration> round_trip;  // the shortest one
    Link& link(Purpose purpose) { return links[static_cast<std::size_t>(purpose)]; }
  };
  // Nodes are identified by id, or by address if the id is unknown.
  using Key = std::pair<NodeId, Address>;
  static Key key_of(const Target& to);

  // Prevents a peer from being removed.
  class Use;
  // Null if there is no open channel.
  Channel* open_channel(const Target& to, Purpose purpose);
  Result<Peer*> find_or_add(const Target& to);
  Status begin_connecting(Peer& peer, Purpose purpose);
  Task<void> maintain(Peer& peer, Purpose purpose);
  Task<void> run_channel(std::shared_ptr<Channel> channel);
  Task<Result<AuthenticatedConnection>> connect(Peer& peer, Purpose purpose);
  Task<Result<AuthenticatedConnection>> connect_to(Target to, Purpose purpose, Link& link);
  void failed(Peer& peer, Link& link, Error error, bool stable);
  void add_round_trip(const Target& to, Duration time);
  Task<void> clean_up();
  void forget_unused(Instant now);
  bool make_space();

  NetworkContext& context_;
  Env& env_;
  Handshaker& handshaker_;
  std::function<void(const NodeId&, const Error&)> on_down_;
  std::map<Key, std::unique_ptr<Peer>> peers_;
  std::size_t links_ = 0;       // channels, including those that are closing
  std::size_t connecting_ = 0;  // connections being established
  std::size_t users_ = 0;       // users of all peers
  WaitPoint users_left_;
  Duration idle_close_ = kIdleTimeout;
  bool cleaning_up_ = false;
  bool stopped_ = false;
  TaskGroup tasks_;
};

constexpr Purpose purpose_of(const MethodInfo& method) {
  return method.priority == Priority::bulk ? Purpose::bulk : Purpose::control;
}

template <class Method>
Task<Result<Reply<Method>>> Peers::call(Target to, typename Method::Request request, CallOptions options) {
  Reply<Method> reply;
  const Exchange exchange(request, reply);
  CO_RETURN_IF_ERROR(co_await send(std::move(to), exchange, std::move(options)));
  co_return reply;
}

}  // namespace vnetfs::net

// The state shared by all channels of a node: handlers, limits, load and metrics.
#pragma once

#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "base/env.h"
#include "base/metrics.h"
#include "net/connection_limits.h"
#include "net/link_meter.h"
#include "net/load.h"
#include "net/member_hosts.h"
#include "net/messages/method.h"

namespace vnetfs::net {

class Dispatcher;
class RequestScheduler;
struct PeerInfo;
struct Redirect;

struct NetMetrics {
  explicit NetMetrics(Metrics& metrics);
  Counter &bytes_in, &bytes_out, &reads, &writes, &frames_in;
  Counter &calls, &calls_timed_out, &calls_cancelled, &calls_interrupted;
  Counter &requests, &refused_busy, &refused_permission, &requests_expired, &requests_cancelled;
  Counter &malformed, &stale_answers, &reading_stopped;
  Counter &accepted, &accept_failed, &handshakes_failed, &handshakes_evicted, &handshakes_delayed;
  Counter &connects, &connects_failed;
  Gauge& channels;
};

// One per node or client. It must outlive its servers and peers.
class NetworkContext {
 public:
  // All handlers must have been added to the dispatcher.
  NetworkContext(Env& env, const Dispatcher& dispatcher);
  NetworkContext(const NetworkContext&) = delete;
  NetworkContext& operator=(const NetworkContext&) = delete;

  // `observer` is called for each new connection, in either direction, with what the handshake has proven. Add it
  // before the first connection; what it uses must outlive the last one. It must not close connections.
  void on_proven(std::function<void(const PeerInfo&)> observer) { proven_.push_back(std::move(observer)); }
  void tell_proven(const PeerInfo& peer) const {
    for (const auto& observer : proven_) observer(peer);
  }

  Env& env;
  const Dispatcher& dispatcher;
  ConnectionLimits limits;  // may be reduced before the first connection
  // The longest delay between two attempts to connect to the same node.
  Duration backoff_max = kBackoffMax;
  // Whether a handshake gets more time after signs of overload. For callers that give up silent nodes by themselves.
  bool extends_handshakes = false;
  Load load;
  LinkMeter link{env};
  RequestScheduler* scheduler = nullptr;  // for the requests of clients
  // Of a node: the leader of a partition, if it knows of one other than itself. May be empty, like the next one.
  std::function<std::optional<NodeId>(std::uint16_t partition)> other_leader;
  // Of a client. It must not make calls.
  std::function<void(const Redirect&)> on_redirect;
  MemberHosts member_hosts;
  NetMetrics metrics;

 private:
  std::vector<std::function<void(const PeerInfo&)>> proven_;
};

}  // namespace vnetfs::net

// Runs the requests of clients within their rate limits and their fair share of the node (docs/design/tenants.md).
#pragma once

#include "net/fair_queue.h"
#include "net/request_scheduler.h"
#include "node/model/access/access_changes.h"
#include "node/server/tenants/shared_rate.h"
#include "node/server/tenants/space_guard.h"
#include "node/server/tenants/traffic_meter.h"

namespace vnetfs::node {

class TenantScheduler final : public net::RequestScheduler {
 public:
  // The arguments must outlive it, and it must outlive the connections of the member's server.
  TenantScheduler(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, Tree& tree, SpaceGuard& space);
  Task<void> stop();

  bool concerns(const net::PeerInfo& client) const override;
  Task<Status> run(const net::PeerInfo& client, const net::MethodInfo& method, std::size_t bytes,
                   Task<void> handler) override;
  void responded(const net::PeerInfo& client, const net::MethodInfo& method, std::size_t bytes) override;
  // Counts the chunks that the node's own gateway reads without a connection.
  void count_sent(const net::PeerInfo& client, std::size_t bytes);
  // Charges relayed copies as if the tenant had sent them. Its next chunks wait for that, on its own connection.
  Task<Status> admit_relayed(const KeyIdentity& client, std::size_t bytes);

 private:
  struct Tenant {
    Tenant(RateSchedules& schedules, const std::string& name);
    SharedRate requests;
    SharedRate messages, announced;  // two queues for the bandwidth, so that small files do not wait behind chunks
    SharedRate copies;               // holds back clients that do not announce their chunks
    Semaphore renewals;
  };
  std::shared_ptr<Tenant> find(const std::string& name);
  std::uint64_t copies_rate(const KeyIdentity& client) const;
  // `busy` after `wait_max`.
  Task<Status> take(const KeyIdentity& client, SharedRate& rate, std::uint64_t units, std::uint64_t units_per_s,
                    Duration wait_max);
  Task<Status> await_bandwidth(net::RequestContext context, net::AwaitBandwidthRequest request);

  Env& env_;
  dht::Membership& membership_;
  RateSchedules schedules_;
  TrafficMeter meter_;
  SpaceGuard& space_;
  net::FairQueue queue_;
  Instant shared_until_ = Instant::min();  // clients other than administrators are active
  LruCache<std::string, std::shared_ptr<Tenant>> tenants_{kAccountsMax};
};

}  // namespace vnetfs::node

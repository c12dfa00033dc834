// Counts the traffic of tenants. Each node adds its counts to a record of its own for each tenant, so that nodes never
// conflict. A crash or an unknown outcome can omit the latest counts; nothing is counted twice.
#pragma once

#include <map>

#include "base/semaphore.h"
#include "dht/cluster/membership.h"
#include "net/messages/tenants.h"
#include "node/server/access/access_registry.h"

namespace vnetfs::node {

class TrafficMeter {
 public:
  static constexpr Duration kSavedAfter = seconds(30);

  // The arguments must outlive it.
  TrafficMeter(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, dht::Records& records);
  Task<void> stop();

  void add(const KeyIdentity& client, const net::TenantTraffic& traffic);

 private:
  // Its name and the time of its creation, since a later tenant may get the name.
  using Tenant = std::pair<std::string, std::int64_t>;
  struct Counted {
    Counter &requests, &bytes_in, &bytes_out, &throttled;
    net::TenantTraffic unsaved;
  };
  Task<void> save_soon();
  Task<Status> save(Duration timeout);
  Task<Status> save(Tenant tenant, Duration timeout);
  Task<Result<net::ReportTrafficResponse>> report(net::RequestContext context, net::ReportTrafficRequest request);

  Env& env_;
  dht::Membership& membership_;
  dht::Records& records_;
  std::map<Tenant, Counted> counted_;  // those with unsaved traffic
  bool save_due_ = false;
  Semaphore saving_;  // for one task
  TaskGroup tasks_;
};

}  // namespace vnetfs::node

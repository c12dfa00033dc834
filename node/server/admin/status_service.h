// Collects the status of this node from its parts, and that of the cluster from its members.
#pragma once

#include <functional>
#include <map>
#include "dht/cluster/membership.h"
#include "net/messages/status.h"

namespace vnetfs::node {

class StatusService {
 public:
  // The arguments must outlive it. Registers a message handler, so the dispatcher must not be in use yet.
  StatusService(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership);

  // `fill` sets a section (net::status) in the report of this node.
  void provide(std::uint32_t section, std::function<void(net::StatusReport&)> fill) {
    sections_.emplace_back(section, std::move(fill));
  }
  net::ReportProblems problems_of(const std::string& source) {
    return [&known = problems_[source]](std::vector<net::Problem> now) { known = std::move(now); };
  }
  // The section that takes time. Set before the first request.
  std::function<Task<net::ReplicationReport>()> count_replication;

 private:
  Task<Result<net::StatusReport>> report(net::RequestContext context, net::ReportStatusRequest request);
  Task<void> ask_others(net::ReportStatusRequest request, Instant deadline, net::StatusReport& others);

  Env& env_;
  dht::Membership& membership_;
  std::vector<std::pair<std::uint32_t, std::function<void(net::StatusReport&)>>> sections_;
  std::map<std::string, std::vector<net::Problem>> problems_;
};

}  // namespace vnetfs::node

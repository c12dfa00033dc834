// Reports of replicas that wait for their replacement, and of nodes that wait because their disks are old.
#include <algorithm>

#include "net/typed_handlers.h"
#include "node/server/admin/admin_service.h"
#include "node/server/admin/ask_members.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kDamagedGroupsNamed = 16;
}  // namespace

net::ReportOldDisksResponse AdminService::old_disks() const {
  net::ReportOldDisksResponse response;
  net::DamagedReplicas damaged;
  damaged.node = membership_.id();
  for (dht::groups::GroupId group : metadata_.host().groups()) {
    auto view = metadata_.host().view(group);
    if (!view || !view->damaged) continue;
    ++damaged.count;
    if (damaged.groups.size() < kDamagedGroupsNamed) damaged.groups.push_back(group);
  }
  if (damaged.count > 0) response.damaged.push_back(std::move(damaged));
  response.waiting = membership_.start_check().waiting_nodes();
  // Nodes that are not dead are asked themselves: they may take part by now.
  std::erase_if(response.waiting, [this](const net::WaitingNode& waiting) {
    return waiting.node != membership_.id() && membership_.directory().health(waiting.node) != dht::Health::dead;
  });
  return response;
}

// Several nodes may report the same waiting one.
Task<Result<net::ReportOldDisksResponse>> AdminService::old_disks_everywhere(Instant deadline) {
  net::ReportOldDisksResponse all = old_disks();
  net::ReportOldDisksRequest request;
  auto take = [&all](net::ReportOldDisksResponse response) {
    std::ranges::move(response.damaged, std::back_inserter(all.damaged));
    for (const net::WaitingNode& waiting : response.waiting)
      if (std::ranges::count(all.waiting, waiting.node, &net::WaitingNode::node) == 0) all.waiting.push_back(waiting);
  };
  co_await ask_members<net::ReportOldDisks>(env_, membership_, request, deadline, take);
  co_return all;
}

void AdminService::serve_old_disks(net::Dispatcher& dispatcher) {
  auto report = [](AdminService* self, net::RequestContext context,
                   net::ReportOldDisksRequest request) -> Task<Result<net::ReportOldDisksResponse>> {
    if (request.everywhere) co_return co_await self->old_disks_everywhere(context.deadline);
    co_return self->old_disks();
  };
  dispatcher.on<net::ReportOldDisks>([this, report](net::RequestContext context, net::ReportOldDisksRequest request) {
    return report(this, std::move(context), request);
  });
}

}  // namespace vnetfs::node

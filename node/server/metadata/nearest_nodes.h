// Finds the members that may know where a partition is, in every topology.
#pragma once

#include <algorithm>
#include <vector>

#include "dht/cluster/membership.h"
#include "dht/records_client/remote_partition_client.h"
#include "node/client/remote/members_view.h"

namespace vnetfs::node {

class NearestNodes final : public dht::NodeLookup {
 public:
  NearestNodes(Env& env, dht::Membership& membership)
      : env_(env), membership_(membership), members_(membership.directory()) {}

  // The nearest nodes, found by a Kademlia lookup, receive announcements, but know none from before their start. So the
  // owners of the id come first: they hold the partition, unless it is being moved.
  Task<Result<std::vector<net::Target>>> closest(Id id, std::size_t count, Instant deadline) override {
    dht::FindOptions options;
    options.count = count;
    options.timeout = deadline - env_.now();
    auto found = co_await membership_.kademlia().find(id, options);
    if (found.is(Code::cancelled)) co_return Code::cancelled;
    std::vector<net::Target> targets;
    auto add = [&](net::Target target) {
      if (target.id != membership_.id() && std::ranges::count(targets, target.id, &net::Target::id) == 0)
        targets.push_back(std::move(target));
    };
    for (const NodeId& owner : members_.ring().owners(id, membership_.settings().replicas))
      if (!members_.dead(owner)) add(members_.target(owner));
    if (found.ok())
      for (const dht::Contact& contact : found->nearest) add(net::Target(contact.id, contact.address));
    co_return targets;
  }

 private:
  Env& env_;
  dht::Membership& membership_;
  MembersView members_;
};

}  // namespace vnetfs::node

// Calls of a recovery to other members.
#pragma once

#include <utility>

#include "dht/cluster/membership.h"
#include "net/call_until_accepted.h"

namespace vnetfs::node {

// The members of the cluster, sorted by id.
inline std::vector<dht::Member> current_members(dht::Membership& membership) {
  std::vector<dht::Member> members = membership.directory().all();
  std::erase_if(members, [](const dht::Member& member) { return !dht::is_member(member.state); });
  return members;
}

// Tries to connect even if that failed a moment ago: an error must mean that the member cannot be reached now.
template <class Method>
Task<Result<typename Method::Response>> call_member(Env& env, dht::Membership& membership, NodeId node,
                                                    typename Method::Request request, Duration timeout) {
  const std::optional<dht::Member> member = membership.directory().find(node);
  if (!member) co_return Error(Code::unreachable, "node " + node.short_hex() + " is unknown");
  net::Peers& peers = membership.peers();
  if (!peers.connected(node, net::Purpose::control)) peers.renew(node, net::Purpose::control, Error(Code::closed));
  const net::Target target(node, member->address);
  CO_ASSIGN_OR_RETURN(auto reply,
                      co_await net::call_until_accepted<Method>(env, peers, target, std::move(request), timeout));
  co_return std::move(reply.response);
}

}  // namespace vnetfs::node

// Calls of a recovery to the leaders of partitions.
#pragma once

#include "node/managers/recovery/call_member.h"
#include "node/server/metadata/metadata.h"

namespace vnetfs::node {

// `answer` serves the request if this node is the leader.
template <class Method, class Answer>
Task<Result<typename Method::Response>> call_leader(Env& env, dht::Membership& membership, Metadata& metadata,
                                                    typename Method::Request request, Answer answer, Duration timeout) {
  constexpr Duration kFoundWithin = seconds(10);
  // Any read finds the leader.
  const dht::TransactionId none{.home = request.partition};
  CO_RETURN_IF_ERROR(co_await metadata.partitions().state_of(none, env.now() + kFoundWithin));
  const std::optional<net::PartitionLocation> location = metadata.server().location_of(request.partition);
  if (!location || !location->leader) co_return Code::not_leader;
  if (location->leader == membership.id()) co_return co_await answer(std::move(request));
  co_return co_await call_member<Method>(env, membership, *location->leader, request, timeout);
}

}  // namespace vnetfs::node

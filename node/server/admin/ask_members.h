// Sends a request to all other members that are not dead, to combine their answers.
#pragma once

#include <algorithm>
#include <utility>

#include "base/env.h"
#include "base/join_or_cancel.h"
#include "dht/cluster/membership.h"
#include "net/call_until_accepted.h"

namespace vnetfs::node {

// Shorter than the client's own timeout, so that the client gets a partial answer when one node does not respond.
inline constexpr Duration kMembersAnswerWithin = seconds(2);

// Passes each response to `take`. Members that fail or do not respond in time are left out; their number
// is returned.
template <class Method, class Take>
Task<std::size_t> ask_members(Env& env, dht::Membership& membership, typename Method::Request request, Instant deadline,
                              Take take) {
  auto ask = [](Env& here, dht::Membership& from, net::Target target, typename Method::Request with, Duration timeout,
                Take& into, std::size_t& left) -> Task<void> {
    auto reply = co_await net::call_until_accepted<Method>(here, from.peers(), target, std::move(with), timeout);
    if (!reply.ok()) co_return;
    --left;
    into(std::move(reply->response));
  };
  Duration members_timeout = std::min(kMembersAnswerWithin, (deadline - env.now()) / 2);
  std::size_t silent = 0;
  TaskGroup others(env.loop());
  membership.directory().for_each([&](const dht::Member& member) {
    bool wanted = dht::is_member(member.state) && member.health != dht::Health::dead;
    if (!wanted || member.id == membership.id()) return;
    ++silent;
    others.spawn(ask(env, membership, net::Target(member.id, member.address), request, members_timeout, take, silent));
  });
  co_await join_or_cancel(others);
  co_return silent;
}

}  // namespace vnetfs::node

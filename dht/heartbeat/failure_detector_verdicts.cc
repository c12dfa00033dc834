// From a silent member to a suspicion and a declaration of death, with probes by other members; and retries of dead
// members.
#include <algorithm>
#include <utility>

#include "base/log.h"
#include "dht/heartbeat/failure_detector.h"
#include "dht/heartbeat/heartbeat_link.h"
#include "net/channel.h"

namespace vnetfs::dht {

namespace {
constexpr std::size_t kHelpers = 3, kConfirmingHelpers = 7;
// Trying dead members again detects that a network partition has healed.
constexpr Duration kRetryDead = seconds(5);
constexpr Duration kProbeTimeoutMax = seconds(5);
}  // namespace

MonitorTimes FailureDetector::times_of(const Link& link) const {
  const Duration period =
      std::max(usual_period(link), std::min(options_.interval + round_trip_ / 2, 2 * options_.interval));
  const Duration wait = 2 * options_.interval + 4 * std::min(round_trip_, 2 * options_.interval);
  return {.period = period, .probe = wait, .confirm = wait, .stall = link.congestion.stall(env_.now())};
}

bool FailureDetector::link_is_congested(const NodeId& id) const {
  const auto link = links_.find(id);
  return link != links_.end() && link->second->congestion.stall(env_.now()) > Duration(0);
}

bool FailureDetector::link_is_down(const NodeId& id) const {
  const auto link = links_.find(id);
  return link != links_.end() && link->second->monitor.link_is_down();
}

void FailureDetector::check_member(Link& link, Instant now) {
  switch (link.monitor.tick(now, times_of(link))) {
    case MemberMonitor::Action::none:
      return;
    case MemberMonitor::Action::probe:
      return request_probes(link);
    case MemberMonitor::Action::suspect:
      // The reports of an isolated node are not gossiped.
      link.withheld = isolation_.suspected(link.monitor);
      if (link.withheld) return;
      suspicions_.add();
      report_health(link.id, Health::suspect);
      // The first helpers may all be behind the same fault, and then a refutation may not come back in time either.
      for (const Member& helper : sample_alive(directory_, options_.self, kConfirmingHelpers, env_.random()))
        tasks_.spawn(request_probe(helper.id, link.id, link.round, times_of(link).probe));
      return;
    case MemberMonitor::Action::declare_dead:
      return declare_dead(link, now);
  }
}

void FailureDetector::declare_dead(Link& link, Instant now) {
  if (isolation_.suspected(link.monitor)) {
    env_.log().info("members", "member not reachable, nor is any other member: this node may be isolated",
                    Field("member", directory_.name(link.id)));
    isolation_.mark_unreachable(link.id);
  } else if (link.withheld) {
    // The member must get the chance to refute the suspicion first.
    link.monitor.restart(now);
  } else {
    declared_dead_.add();
    report_health(link.id, Health::dead);
  }
}

// Only the existing connection may be broken, so this node also tries a new one.
void FailureDetector::request_probes(Link& link) {
  // The nodes of either machine are behind the same fault.
  auto can_help = [&](const NodeId& id) {
    const bool third = !directory_.are_siblings(id, link.id) && !directory_.are_siblings(id, options_.self);
    return id != link.id && (third || directory_.are_siblings(link.id, options_.self));
  };
  std::vector<NodeId> helpers;
  for (const auto& [id, other] : links_) {
    bool good = can_help(id) && other->monitor.state() == MemberMonitor::State::healthy &&
                directory_.health(id) == Health::alive;
    if (good && peers_.connected(id, net::Purpose::control)) helpers.push_back(id);
  }
  for (std::size_t i = helpers.size(); i > 1; --i) std::swap(helpers[i - 1], helpers[env_.random().below(i)]);
  if (helpers.size() > kHelpers) helpers.resize(kHelpers);
  if (helpers.size() < kHelpers)
    for (const Member& it : sample_alive(directory_, options_.self, kHelpers + 1, env_.random())) {
      bool known = std::ranges::contains(helpers, it.id);
      if (!known && can_help(it.id) && helpers.size() < kHelpers) helpers.push_back(it.id);
    }
  ++link.round;
  link.monitor.probes_requested(helpers.size(), env_.now());
  Duration timeout = times_of(link).probe;
  for (const NodeId& helper : helpers) tasks_.spawn(request_probe(helper, link.id, link.round, timeout));
  peers_.renew(link.id, net::Purpose::control, Error(Code::closed, "no heartbeat received"));
  link.next_beat = env_.now();
}

Task<void> FailureDetector::request_probe(NodeId helper, NodeId about, std::size_t round, Duration timeout) {
  auto member = directory_.find(about);
  auto asked = directory_.find(helper);
  if (!member || !asked) co_return;
  net::ProbeRequest request{
      .id = about, .address = member->address, .timeout_ms = static_cast<std::uint32_t>(to_ms(timeout * 3 / 4))};
  net::Target target(helper, asked->address);
  auto reply = co_await peers_.call<net::Probe>(std::move(target), std::move(request), net::CallOptions(timeout));
  auto found = links_.find(about);
  if (reply.ok()) isolation_.contacted(helper, env_.now());
  if (!reply.ok() || found == links_.end() || found->second->round != round) co_return;
  found->second->monitor.probe_returned(reply->response.reached, env_.now(), times_of(*found->second));
}

Task<Result<net::Reply<net::Probe>>> FailureDetector::probe(net::RequestContext context, net::ProbeRequest request) {
  net::ProbeResponse response;
  if (stopped_) co_return Error(Code::busy, "this node is starting or shutting down");
  if (const auto link = links_.find(request.id); link != links_.end()) link->second->one_way.doubt();
  // Asked about this node itself, or about a node that was heard just now.
  if (request.id == options_.self || liveness_.heard(request.id) + options_.interval / 2 > env_.now()) {
    response.reached = true;
    co_return net::Reply<net::Probe>(response);
  }
  Duration timeout = std::min<Duration>(milliseconds(request.timeout_ms), kProbeTimeoutMax);
  net::Target target(request.id, request.address);
  net::CallOptions options(std::min(timeout, context.deadline - env_.now()));
  auto reply = co_await peers_.call<net::Probe>(std::move(target), std::move(request), std::move(options));
  response.reached = reply.ok();
  response.refused = reply.is(Code::unreachable);
  co_return net::Reply<net::Probe>(response);
}

void FailureDetector::report_health(const NodeId& id, Health health) {
  auto member = directory_.find(id);
  if (!member || member->health >= health) return;
  member->health = health;
  env_.log().info("members", health == Health::dead ? "member declared dead" : "member suspected",
                  Field("member", directory_.name(id)), Field("id", id), Field("address", member->address.to_string()));
  auto merged = directory_.merge(*member);
  if (!merged.ok()) env_.log().error("members", "cannot record a member's health", Field("error", merged.error()));
}

// Raises the incarnation of this node, which supersedes the report.
void FailureDetector::refute() {
  if (!std::exchange(refute_, false)) return;
  auto self = directory_.find(options_.self);
  if (!self || self->health == Health::alive) return;
  refutations_.add();
  env_.log().info("members", "refuting a report that this node is suspected or dead");
  ++self->incarnation;
  self->health = Health::alive;
  auto merged = directory_.merge(*self);
  if (!merged.ok()) env_.log().error("members", "cannot refute the report", Field("error", merged.error()));
}

void FailureDetector::retry_dead(Instant now) {
  if (now < next_retry_) return;
  next_retry_ = now + kRetryDead / 2 + Duration(env_.random().below(static_cast<std::uint64_t>(kRetryDead.count())));
  remove_idle(now);
  auto dead = sample_dead(directory_, options_.self, env_.random());
  if (!dead) return;
  Link& link = link_to(dead->id);
  link.last_exchange = std::max(link.last_exchange, now - kRetryDead);
  beat(link, now);
}

}  // namespace vnetfs::dht

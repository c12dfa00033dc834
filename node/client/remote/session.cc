#include "node/client/remote/session.h"

#include <algorithm>

#include "base/backoff.h"
#include "base/decrease.h"
#include "base/event.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/model/schema/read_hold.h"

namespace vnetfs::node {

namespace {
// Nodes that respond at all do so within this time.
constexpr Duration kFirstTimeout = seconds(3);
// Of the handshake and the request. On a full link, each may lose a packet.
constexpr int kFirstRoundTrips = 4;
// Pause before all addresses are tried again.
constexpr Duration kConnectAgain = milliseconds(200);
// A search asks the next node when the previous one has not responded for this long.
constexpr Duration kAskNextAfter = milliseconds(500);
// How long a node that has failed is used only if there is no other.
constexpr Duration kAvoidedFor = seconds(10);
constexpr Duration kRefreshEarliest = milliseconds(500);
// No request fails at an impaired node, so only the list of members tells a client to avoid it.
constexpr Duration kRefreshWhileActive = seconds(2), kActiveFor = seconds(10);
constexpr Duration kBackoffMax = seconds(1);
// A node is pinged when calls have waited for this long. If it stays silent, other nodes are asked about it.
constexpr Duration kPingAfter = seconds(1);
constexpr Duration kSilentAfter = milliseconds(1500);
// The node is given up after this time even if others consider it alive: then only the connection to it is broken.
constexpr Duration kCutOffAfter = milliseconds(2500);
// It gets this multiple of the time that another node takes to respond on top.
constexpr int kOwnDelayFactor = 8;
constexpr Duration kWatchInterval = milliseconds(250);
// Requests in flight from which on helpers are used, too.
constexpr std::size_t kHelpersFromRequests = 32;
constexpr std::size_t kHelpers = 2;

bool has_address(const std::vector<net::Target>& targets, const Address& address) {
  return std::ranges::any_of(targets, [&address](const net::Target& target) { return target.address == address; });
}
net::PresentedCredential credential_in(const SessionOptions& options) {
  net::PresentedCredential presented = options.key.present();
  if (!options.credential.empty()) presented.credential = options.credential;
  return presented;
}

// If it fails, the next renewal comes in time.
Task<void> send_read_hold(Session& session, Id file) {
  const net::RenewReadHoldRequest request{file};
  (void)(co_await session.ask<net::RenewReadHold>(request, kReadHoldRenewed / 2)).ok();
}

}  // namespace

// Requests for the list of members, of which the first response counts.
struct Session::Search {
  explicit Search(Loop& loop) : changed(loop) {}
  std::size_t running = 0;
  std::optional<net::ListMembersResponse> members;
  std::optional<Error> refused;  // all nodes would refuse the same key
  Error last{Code::unreachable};
  Event changed;
};

Session::Session(Env& env, SessionOptions options)
    : env_(env),
      options_(std::move(options)),
      handshaker_(env.random(), net::LocalEndpoint{.transport = options_.transport}, credentials_,
                  credential_in(options_)),
      net_context_(env, dispatcher_),
      peers_(net_context_, handshaker_),
      refresh_early_(env),
      tasks_(env.loop()) {
  CHECK(!options_.addresses.empty());
  net_context_.backoff_max = kBackoffMax;
  net_context_.extends_handshakes = true;
  net_context_.on_redirect = [this](const net::Redirect& redirect) {
    for (const net::Member& member : members_.members)
      if (redirect.names(member.id)) routes_.learn(redirect.partition, member.id);
  };
  gateway_ = net::Target(options_.addresses.front());
}

Session::~Session() = default;

Task<Status> Session::connect(Duration timeout) {
  // Begin at a random address, to spread clients that have the same list.
  std::size_t first = static_cast<std::size_t>(env_.random().below(options_.addresses.size()));
  std::vector<net::Target> nodes;
  for (std::size_t i = 0; i < options_.addresses.size(); ++i)
    nodes.emplace_back(options_.addresses[(first + i) % options_.addresses.size()]);
  const Instant deadline = env_.now() + timeout;
  Status found;
  for (bool was_slow = false;;) {
    found = co_await search(nodes, deadline - env_.now());
    // A node that does not answer may be busy; one that refuses connections is not running.
    was_slow = was_slow || found.is(Code::timed_out);
    const bool may_answer =
        found.is(Code::timed_out) || found.is(Code::busy) || (was_slow && found.is(Code::unreachable));
    if (!may_answer || env_.now() + kConnectAgain >= deadline) break;
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kConnectAgain));
  }
  CO_RETURN_IF_ERROR(std::move(found));
  tasks_.spawn(keep_fresh());
  tasks_.spawn(watch());
  co_return Status();
}

Task<void> Session::ask_for_members(Search& search, net::Target node, Duration timeout) {
  auto reply = co_await peers_.call<net::ListMembers>(node, net::ListMembersRequest(), net::CallOptions(timeout));
  decrease(search.running);
  search.changed.notify_all();
  if (search.members || reply.is(Code::cancelled)) co_return;
  if (reply.ok()) {
    search.members = std::move(reply->response);
    gateway_ = std::move(node);
    co_return;
  }
  failures_[node.address] = env_.now();
  std::string said(reply.error().message()), tried = node.address.to_string();
  if (!said.starts_with(tried)) said = tried + ": " + said;
  search.last = Error(reply.error().code(), reply.error().reason(), std::move(said));
  if (reply.is(Code::unauthenticated) || reply.is(Code::wrong_cluster)) search.refused = search.last;
}

Task<Status> Session::search(std::vector<net::Target> nodes, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  Search search(env_.loop());
  TaskGroup asking(env_.loop());
  std::size_t next = 0;
  bool cancelled = false;
  while (!search.members && !search.refused && !cancelled && (search.running > 0 || next < nodes.size())) {
    const Duration for_losses = kFirstRoundTrips * peers_.link_meter().stall_allowance();
    const Duration attempt_timeout = std::min(kFirstTimeout + for_losses, deadline - env_.now());
    if (attempt_timeout <= Duration(0) && search.running == 0) break;
    TimerId timer = kNoTimer;
    if (next < nodes.size() && attempt_timeout > Duration(0)) {
      // A full link delays every node, and a change of the gateway would begin a transfer on a new connection.
      const bool in_use = nodes[next].address == gateway_.address && !failed_recently(gateway_.address);
      const Instant ask_next = env_.now() + kAskNextAfter + (in_use ? for_losses : Duration(0));
      ++search.running;
      asking.spawn(ask_for_members(search, nodes[next++], attempt_timeout));
      auto wake = [&search] { search.changed.notify_all(); };
      if (next < nodes.size()) timer = env_.clock().call_at(ask_next, wake);
    }
    if (!search.members && search.running > 0) cancelled = !co_await search.changed.wait();
    env_.clock().cancel(timer);
  }
  co_await asking.stop();
  if (search.members) {
    learn(std::move(*search.members));
    co_return Status();
  }
  if (cancelled) co_return Code::cancelled;
  if (search.refused) co_return std::move(*search.refused);
  co_return std::move(search.last);
}

void Session::renew_read_hold(const Id& file) {
  if (!tasks_.cancelled()) tasks_.spawn(send_read_hold(*this, file));
}

Task<void> Session::stop() {
  co_await routes_.stop();
  co_await tasks_.stop();
  co_await peers_.stop();
}

Task<void> Session::keep_fresh() {
  while (true) {
    Status slept = co_await sleep_for(env_, kRefreshEarliest);
    if (!slept.ok()) co_return;
    if (!failed_recently(gateway_.address)) {
      const bool active = env_.now() < active_until_;
      const Duration period = active ? std::min(kRefreshWhileActive, options_.refresh) : options_.refresh;
      Status waited = co_await refresh_early_.wait(env_.now() + period - kRefreshEarliest);
      if (waited.is(Code::cancelled)) co_return;
    }
    Status refreshed = co_await refresh(options_.refresh);
    if (refreshed.is(Code::cancelled)) co_return;
  }
}

// Looks for nodes that have stopped responding, so that calls need not wait for their own timeouts. Other nodes know
// whether such a node is dead.
Task<void> Session::watch() {
  while (true) {
    Status slept = co_await sleep_for(env_, kWatchInterval);
    if (!slept.ok()) co_return;
    std::vector<net::Peers::SilentPeer> silent = peers_.silent_peers(kPingAfter);
    std::erase_if(silent, [](const net::Peers::SilentPeer& peer) { return peer.silent < kSilentAfter; });
    if (silent.empty()) continue;
    std::vector<net::Target> nodes = candidates();
    std::stable_partition(nodes.begin(), nodes.end(), [&silent](const net::Target& node) {
      return std::ranges::none_of(silent, [&](const auto& peer) { return peer.target.address == node.address; });
    });
    const Instant asked = env_.now();
    Status searched = co_await search(std::move(nodes), kFirstTimeout);
    if (searched.is(Code::cancelled)) co_return;
    if (!searched.ok()) continue;
    // If this process is overloaded, all responses are late, and that of a silent node may have been read meanwhile.
    const Duration own_delay = kOwnDelayFactor * (env_.now() - asked);
    for (const net::Peers::SilentPeer& peer : peers_.silent_peers(kPingAfter)) {
      if (peer.silent < kSilentAfter) continue;
      const net::Member* known = member(peer.target.id);
      const bool reported = known && !is_sound(*known);
      if (!reported && peer.silent < kCutOffAfter + peer.sending + own_delay) continue;
      failed(peer.target, Error(Code::timed_out));
      peers_.give_up(peer.target);
    }
  }
}

Task<Status> Session::refresh(Duration timeout) {
  std::vector<net::Target> nodes = candidates();
  auto chosen = std::ranges::find(nodes, gateway_.address, &net::Target::address);
  const bool usable = chosen != nodes.end() && !failed_recently(gateway_.address);
  // The first gateway was called by its address. Under its id it would get new connections, which start slowly.
  if (usable && peers_.all_distant()) *chosen = gateway_;
  if (usable) std::rotate(nodes.begin(), chosen, chosen + 1);
  co_return co_await search(std::move(nodes), timeout);
}

void Session::learn(net::ListMembersResponse members) {
  const net::ListMembersResponse before = std::exchange(members_, std::move(members));
  member_index_.clear();
  failures_.erase(gateway_.address);
  std::erase_if(failures_, [this](const auto& failure) { return !failed_recently(failure.first); });
  for (std::size_t i = 0; i < members_.members.size(); ++i) member_index_[members_.members[i].id] = i;
  ring_ = ring_of(members_);
  for (const net::ImpairedMember& impaired : members_.impaired) {
    if (before.impairment(impaired.id)) continue;
    // Requests that wait there are sent again.
    failed(target(impaired.id), Error(Code::timed_out));
    peers_.give_up(target(impaired.id));
  }
  choose_helpers();
}

// Keeps the current helpers, since connections to them are open.
void Session::choose_helpers() {
  std::vector<net::Target> all = candidates();
  std::erase_if(
      all, [this](const net::Target& node) { return failed_recently(node.address) || members_.impairment(node.id); });
  std::erase_if(helpers_, [&](const net::Target& helper) {
    return helper.address == gateway_.address || !has_address(all, helper.address);
  });
  while (!all.empty() && helpers_.size() < kHelpers) {
    std::size_t drawn = static_cast<std::size_t>(env_.random().below(all.size()));
    std::swap(all[drawn], all.back());
    bool fresh = all.back().address != gateway_.address && !has_address(helpers_, all.back().address);
    if (fresh) helpers_.push_back(all.back());
    all.pop_back();
  }
}

net::Target Session::next() {
  net::Target target = any_member();
  ++in_flight_;
  return target;
}

net::Target Session::any_member() {
  // Far from the cluster, the link is the limit, and further connections only compete for it.
  if (in_flight_ < kHelpersFromRequests || peers_.all_distant()) return gateway_;
  std::size_t turn = turn_++ % (helpers_.size() + 1);
  return turn == 0 ? gateway_ : helpers_[turn - 1];
}

std::optional<net::Target> Session::leader_target(const NodeId& leader) const {
  const net::Member* known = member(leader);
  if (!known || !is_sound(*known) || failed_recently(known->address)) return std::nullopt;
  return known->address == gateway_.address ? gateway_ : net::Target(leader, known->address);
}

NodeSelector::Route Session::route_for(std::string_view path) {
  if (members_.members.size() < 2) return {};
  active_until_ = env_.now() + kActiveFor;
  Route route{.partition = routes_.partition_for(path)};
  if (route.partition) route.leader = leader_target(routes_.leader_of(*route.partition));
  if (!route.leader || peers_.connected(*route.leader)) return route;
  // No request must wait to find out that a member cannot be reached.
  routes_.connect_to(*route.leader);
  return {};
}

const net::Member* Session::member(const NodeId& id) const {
  auto found = member_index_.find(id);
  return found == member_index_.end() ? nullptr : &members_.members[found->second];
}

bool Session::is_sound(const net::Member& member) const {
  return member.health == net::Health::alive && !members_.impairment(member.id);
}

bool Session::failed_recently(const Address& address) const {
  auto failure = failures_.find(address);
  return failure != failures_.end() && env_.now() - failure->second < kAvoidedFor;
}

// All known nodes. Those that probably respond are first, in random order, then those that failed, the last one at the
// end. None is left out, since all may have been unreachable for a moment.
std::vector<net::Target> Session::candidates() const {
  struct Candidate {
    bool alive = true;
    Instant failed{};
    std::uint64_t drawn = 0;
    net::Target target;
  };
  std::vector<Candidate> found;
  auto add = [&](net::Target target, bool alive) {
    const Instant failed = failed_recently(target.address) ? failures_.at(target.address) : Instant();
    found.push_back({alive, failed, env_.random().below(UINT32_MAX), std::move(target)});
  };
  for (const net::Member& member : members_.members) add(net::Target(member.id, member.address), is_sound(member));
  // Members may be known under addresses that this client cannot use.
  for (const Address& address : options_.addresses) {
    auto same = [&address](const net::Member& member) { return member.address == address; };
    if (std::ranges::none_of(members_.members, same)) add(net::Target(address), true);
  }
  std::ranges::sort(found, [](const Candidate& a, const Candidate& b) {
    return std::tuple(a.failed, !a.alive, a.drawn) < std::tuple(b.failed, !b.alive, b.drawn);
  });
  std::vector<net::Target> targets;
  for (Candidate& one : found) targets.push_back(std::move(one.target));
  return targets;
}

void Session::failed(const net::Target& target, const Error& error) {
  const bool gone = error.is(Code::unreachable) || error.is(Code::wrong_cluster);
  if (!in_doubt(error) && !gone && !error.is(Code::too_few_nodes)) return;
  failures_[target.address] = env_.now();
  refresh_early_.notify_all();
  std::erase_if(helpers_, [&](const net::Target& helper) { return helper.address == target.address; });
  if (target.address != gateway_.address) return;
  for (net::Target& other : candidates()) {
    if (other.address == target.address) continue;
    gateway_ = std::move(other);
    return;
  }
}

// The gateway itself may learn of the node only by the next rounds of gossip.
Task<void> Session::discover(NodeId node, Instant deadline) {
  constexpr Duration kGossipTime = seconds(2);
  Backoff backoff(env_, std::min(deadline, env_.now() + kGossipTime), milliseconds(100), milliseconds(500));
  for (Status status; status.ok() && !member(node) && !backoff.expired();) {
    status = co_await refresh(deadline - env_.now());
    if (status.ok() && !member(node)) status = co_await backoff.pause();
  }
}

net::Target Session::target(const NodeId& node) {
  const net::Member* known = member(node);
  return net::Target(node, known ? known->address : Address());
}

void Session::refused_token(const ChunkId& chunk, const net::Target& node) {
  // Some are never asked for, because their reads were cancelled or another one has renewed the token.
  refusers_.put(chunk, node);
}

std::optional<net::Target> Session::take_refuser(const ChunkId& chunk) { return refusers_.take(chunk); }

Task<Status> Session::send(const net::Exchange& exchange, Duration timeout) {
  constexpr Duration kNextNodeAfter = milliseconds(10);
  const Instant deadline = env_.now() + timeout;
  Status isolation;  // says more than the errors of nodes that are down
  for (std::size_t tries = 1;; ++tries) {
    net::Target to = gateway_;
    Status reply = co_await peers_.send(to, exchange, net::CallOptions(deadline - env_.now()));
    if (reply.ok()) co_return reply;
    failed(to, reply.error());
    const Duration pause = milliseconds(reply.error().retry_after_ms());
    // The node is overloaded, or has no contact to a majority, as during an election. It has not executed the request.
    const bool later = (reply.is(Code::busy) || reply.is(Code::too_few_nodes)) && pause > Duration(0);
    const bool gone = reply.is(Code::unreachable) || reply.is(Code::wrong_cluster);
    const bool elsewhere = gone || (exchange.method.idempotent && reply.is(Code::closed));
    const bool tried_all = tries > members_.members.size() || gateway_.address == to.address;
    const bool again = later || (elsewhere && !tried_all);
    if (later && reply.is(Code::too_few_nodes)) isolation = reply;
    if (!again || env_.now() + pause >= deadline) co_return elsewhere && !isolation.ok() ? isolation : reply;
    // After `unreachable`, a delay means that this node is not tried at the moment; the next one can be asked soon.
    const Duration wait = later ? pause : std::min(pause, kNextNodeAfter);
    if (wait > Duration(0)) CO_RETURN_IF_ERROR(co_await sleep_for(env_, wait));
  }
}

Task<Result<net::StatusReport>> Session::report(std::uint32_t sections, Duration timeout) {
  return ask<net::ReportStatus>(net::ReportStatusRequest(sections), timeout);
}

bool Session::dead(const NodeId& node) {
  return declared_dead(node) || members_.impairment(node) || failed_recently(member(node)->address);
}

bool Session::declared_dead(const NodeId& node) {
  const net::Member* known = member(node);
  return !known || known->health == net::Health::dead;
}

net::FailureDomains Session::domains(const NodeId& node) {
  const net::Member* known = member(node);
  return known ? known->domains() : ClusterView::domains(node);
}

std::string Session::name(const NodeId& node) {
  const net::Member* known = member(node);
  return known ? known->name() : ClusterView::name(node);
}

dht::Ring ring_of(const net::ListMembersResponse& members) {
  std::vector<dht::RingNode> nodes;
  for (const net::Member& member : members.members) {
    bool lost = std::ranges::contains(members.lost, member.id);
    if (member.state != net::MembershipState::active || lost) continue;
    nodes.push_back({.id = member.id, .weight = member.capacity, .location = member.location});
  }
  return dht::Ring(std::move(nodes));
}

}  // namespace vnetfs::node

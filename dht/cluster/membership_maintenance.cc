// Periodic work of a member: reconnecting to others, catching up with decisions, and saving the member list.
#include <algorithm>

#include "base/log.h"
#include "dht/cluster/call_once.h"
#include "dht/cluster/membership.h"

namespace vnetfs::dht {

namespace {
constexpr Duration kMembershipTick = seconds(1);
constexpr Duration kRemember = seconds(30);
constexpr Duration kMemberCallTimeout = seconds(8);
constexpr std::size_t kOutsidersRemembered = 1024;
// Between two searches for the current address of a dead member.
constexpr Duration kAddressSearchPause = seconds(15);
// Between two requests since when members have been dead; more often if members are lost sooner.
constexpr Duration kAskPause = seconds(30);
constexpr int kAskShare = 8;
constexpr Duration kFillRoutes = seconds(30);
// Every member is visited, so this is rare while the directory does not change. A call may have failed, though.
constexpr Duration kFillAnyway = std::chrono::minutes(3);
// Size of the evicted members in one response, and of one of them without its strings.
constexpr std::size_t kEvictedBytes = 64 * kKiB;
}  // namespace

Task<void> Membership::maintain() {
  if (!takes_part_) {
    Status confirmed = co_await start_check_.keep_asking();
    if (confirmed.ok()) confirmed = co_await start_check_.announce();
    if (confirmed.is(Code::cancelled)) co_return;
    if (!confirmed.ok()) co_return env_.fail_stop(confirmed.error().to_string());
    take_part();
  }
  Instant remember_at = env_.now() + kRemember, search_at = env_.now() + kAddressSearchPause;
  Instant fill_at = env_.now() + kFillRoutes, fill_anyway_at = env_.now() + kFillAnyway;
  std::uint64_t filled_at = 0;  // changes of the directory
  const Instant knows_at = env_.now() + options_.rereplicate_after;
  const Duration ask_pause = std::min<Duration>(kAskPause, options_.rereplicate_after / kAskShare);
  Instant ask_at = env_.now() + ask_pause;
  while (true) {
    if (!contacted_member_) co_await contact_members();
    Status slept = co_await routine_pause(env_, kMembershipTick);
    if (!slept.ok()) co_return;
    absences_.mark_lost(directory_);
    // The member asked first may itself have started recently.
    if (env_.now() >= ask_at && env_.now() < knows_at && !absences_.empty()) {
      ask_at = env_.now() + ask_pause;
      for (const Member& member : sample_alive(directory_, id(), 1, env_.random()))
        tasks_.spawn(request_absences(net::Target(member.id, member.address)));
    }
    if (decisions_ && directory_.membership_state(id()) == MembershipState::left) co_await rejoin();
    if (attributes_changed_ && decisions_) co_await publish_attributes();
    co_await distribute_decisions();
    // No known member is alive: try the configured addresses again.
    if (directory_.alive() <= 1 && directory_.member_count() > 1 && !options_.seeds.empty()) contacted_member_ = false;
    bool filled = directory_.changes() == filled_at && env_.now() < fill_anyway_at;
    if (env_.now() >= fill_at && !filled) {
      fill_at = env_.now() + kFillRoutes;
      fill_anyway_at = env_.now() + kFillAnyway;
      filled_at = directory_.changes();
      fill_routes();
    }
    if (env_.now() >= search_at && !locating_ && directory_.alive() < directory_.member_count()) {
      search_at = env_.now() + kAddressSearchPause;
      locating_ = true;
      tasks_.spawn(locate_dead_member());
    }
    // New members are saved immediately as long as the list is not full.
    bool urgent = saved_contacts_ + 1 < std::min(directory_.member_count(), options_.contacts_max + 1);
    if ((env_.now() < remember_at && !urgent) || saved_contacts_at_ == directory_.changes()) continue;
    remember_at = env_.now() + kRemember;
    Status kept = co_await remember_contacts();
    if (!kept.ok() && !kept.is(Code::cancelled))
      env_.log().warn("members", "cannot save the member list", Field("error", kept.error()));
  }
}

// Comparing directories with one member informs this node about all members, and through gossip all members about it.
Task<void> Membership::contact_members() {
  std::vector<net::Target> targets;
  for (const Address& seed : options_.seeds)
    if (seed != address()) targets.emplace_back(seed);
  if (!first_contacts_.empty()) {
    std::size_t one = env_.random().below(first_contacts_.size());
    targets.push_back(std::exchange(first_contacts_, {})[one]);
  }
  for (const Member& member : sample_alive(directory_, id(), 3, env_.random()))
    targets.emplace_back(member.id, member.address);
  for (net::Target& target : targets) {
    Status compared = co_await failure_detector_.compare_with(target, kMemberCallTimeout);
    if (compared.is(Code::cancelled)) co_return;
    if (compared.is(Code::secret_replaced)) catch_up_with(target);
    if (!compared.ok()) continue;
    contacted_member_ = true;
    co_await request_absences(std::move(target));
    co_return;
  }
  if (directory_.member_count() <= 1 && options_.seeds.empty()) contacted_member_ = true;
}

Task<void> Membership::request_absences(net::Target whom) {
  auto reply = co_await peers_.call<net::ListAbsentMembers>(std::move(whom), net::ListAbsentMembersRequest(),
                                                            net::CallOptions(kMemberCallTimeout));
  if (reply.ok()) absences_.merge(reply->response);
}

// A member that is dead at its known address may be at another one that other members know.
Task<void> Membership::locate_dead_member() {
  auto lost = sample_dead(directory_, id(), env_.random());
  if (lost && kademlia_.table().size() > 0) {
    FindOptions options{.confirm = true};
    auto found = co_await kademlia_.find(lost->id, options);
    bool there = found.ok() && !found->nearest.empty() && found->nearest.front().id == lost->id;
    if (there && found->nearest.front().address != lost->address) {
      net::Target target(lost->id, found->nearest.front().address);
      (void)co_await failure_detector_.compare_with(std::move(target), kMemberCallTimeout);
    }
  }
  // If all addresses have changed during a partition, each side knows only its own.
  if (lost && !options_.seeds.empty()) {
    const net::Target seed(options_.seeds[env_.random().below(options_.seeds.size())]);
    if (seed.address != address()) (void)co_await failure_detector_.compare_with(seed, kMemberCallTimeout);
  }
  locating_ = false;
}

// The routing table follows the directory.
void Membership::update_route(const Member& now, const MemberChange& change) {
  if (now.id == id()) return kademlia_.set_self_address(now.address);
  if (now.health == Health::dead || !is_member(now.state)) {
    kademlia_.forget(now.id);
  } else if (change.added || change.address || change.health) {
    kademlia_.add_trusted(Contact{now.id, now.address});
  }
}

// Fills free places in the routing table, and restores contacts that are alive although a call to them failed, so that
// lookups return them again.
void Membership::fill_routes() {
  std::size_t size = directory_.size(), from = env_.random().below(std::max<std::size_t>(size, 1));
  // In large clusters most members belong in a few buckets, which are full.
  std::vector<bool> full(8 * NodeId::kSize + 1);
  for (std::size_t i = 0; i < size; ++i) {
    std::size_t index = (from + i) % size;
    const NodeId& id = directory_.id_at(index);
    std::size_t bucket = kademlia_.table().bucket_of(id);
    if (!full[bucket]) full[bucket] = !kademlia_.table().has_space(id);
    if (full[bucket]) continue;
    if (id == this->id() || directory_.health_at(index) != Health::alive || !is_member(directory_.state_at(index)))
      continue;
    const RoutingTable::VerifiedContact* known = kademlia_.table().find(id);
    if (!known || known->failures != 0) kademlia_.add_trusted(Contact{id, directory_.at(index).address});
  }
}

// Saves contacts for the next start, and the nodes that must not take part any more or receive no new data.
Task<Status> Membership::remember_contacts() {
  CO_ASSIGN_OR_RETURN(Permit lock, co_await saving_contacts_.acquire(1));
  std::uint64_t changes = directory_.changes();
  std::vector<Member> members = sample_alive(directory_, id(), options_.contacts_max, env_.random());
  // Dead members fill the remaining places: perhaps this node is the one that was isolated.
  for (std::size_t index = directory_.size(); index-- > 0 && members.size() < options_.contacts_max;) {
    bool dead = is_member(directory_.state_at(index)) && directory_.health_at(index) == Health::dead;
    if (dead && directory_.id_at(index) != id()) members.push_back(directory_.at(index));
  }
  std::size_t contacts = members.size(), outsiders = 0;
  for (std::size_t index = directory_.size(); index-- > 0 && outsiders < kOutsidersRemembered;) {
    MembershipState state = directory_.state_at(index);
    if (state == MembershipState::joining || state == MembershipState::active || directory_.id_at(index) == id())
      continue;
    members.push_back(directory_.at(index));
    ++outsiders;
  }
  // The next start determines their health.
  for (Member& member : members)
    if (is_member(member.state)) member.health = Health::alive;
  CO_RETURN_IF_ERROR(co_await store_.save_contacts(members));
  saved_contacts_at_ = changes;
  saved_contacts_ = contacts;
  co_return Status();
}

void Membership::catch_up_with(const NodeId& id) {
  if (auto member = directory_.find(id)) catch_up_with(net::Target(id, member->address));
}

void Membership::catch_up_with(net::Target from) {
  if (catching_up_ || !started_) return;
  catching_up_ = true;
  tasks_.spawn(catch_up(std::move(from)));
}

Task<void> Membership::catch_up(net::Target from) {
  std::string address = from.address.to_string();
  Status status = co_await fetch_secret(std::move(from));
  if (!status.ok() && !status.is(Code::cancelled)) {
    env_.log().info("members", "cannot fetch the latest cluster secret", Field("with", address),
                    Field("error", status.error()));
    // The next member asked may know more. Pause before that.
    (void)co_await sleep_for(env_, kMembershipTick);
  }
  catching_up_ = false;
}

// Uses connections that prove only the identity of this node, since its secret may be outdated. The evictions are
// applied and saved before the new secret, which evicted nodes must not obtain.
Task<Status> Membership::fetch_secret(net::Target from) {
  net::PresentedCredential presented{.credential_kind = net::CredentialKind::identity, .cluster = state_.cluster};
  net::SecureHandshaker handshaker(env_.random(), local_end(), credentials_, std::move(presented));
  Instant deadline = env_.now() + kMemberCallTimeout;
  net::CatchUpRequest request;
  std::optional<net::CatchUpResponse> first;
  do {
    auto calling = call_once<net::CatchUp>(env_, net_context_, handshaker, from, request, deadline);
    CO_ASSIGN_OR_RETURN(net::CatchUpResponse answer, co_await std::move(calling));
    if (answer.next != 0 && answer.next <= request.first)
      co_return Error(Code::bad_message, "invalid response: the list does not advance");
    for (const Member& member : answer.evicted) {
      if (member.state != MembershipState::evicted)
        co_return Error(Code::bad_message, "invalid response: the member was not evicted");
      CO_RETURN_IF_ERROR(directory_.merge(member));
    }
    request.first = answer.next;
    if (!first) first = std::move(answer);
  } while (request.first != 0);
  co_return co_await adopt(first->settings, first->keys);
}

// Adds evicted members from this directory index on, as many as fit. Returns the index to continue from, or 0.
std::uint32_t Membership::add_evicted(std::size_t first, std::vector<Member>& members) const {
  std::size_t bytes = 0;
  for (std::size_t index = first; index < directory_.size(); ++index) {
    if (directory_.state_at(index) != MembershipState::evicted) continue;
    if (bytes > kEvictedBytes) return static_cast<std::uint32_t>(index);
    members.push_back(directory_.at(index));
    bytes += encode(members.back()).size();
  }
  return 0;
}

Result<net::CatchUpResponse> Membership::serve_catch_up(net::RequestContext& context, net::CatchUpRequest& request) {
  bool known = credentials_.member_status(context.peer->id) == net::MemberStatus::member;
  if (!started_ || !known) return Error(Code::permission_denied, "not a member of this cluster");
  if (!context.peer->encrypted) return Error(Code::permission_denied, "the cluster secret is only sent over TLS");
  net::CatchUpResponse response{.keys = state_.keys, .settings = state_.settings};
  response.next = add_evicted(request.first, response.evicted);
  return response;
}

}  // namespace vnetfs::dht

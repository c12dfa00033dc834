// Joins a cluster, and admits new members.
#include <algorithm>

#include "base/log.h"
#include "dht/cluster/call_once.h"
#include "dht/cluster/membership.h"
#include "net/tls_stream.h"

namespace vnetfs::dht {

namespace {
constexpr std::size_t kContactsGiven = 16;
// Recent directory changes that other members may not know yet, and their maximum size in the response.
constexpr std::uint32_t kLateChanges = 512;
constexpr std::size_t kLateBytes = 48 * kKiB;
constexpr Duration kJoinAttempt = seconds(5);
constexpr Duration kJoinPause = milliseconds(500);
constexpr Duration kAddressProbeTimeout = seconds(2);
constexpr Duration kDecideWithin = seconds(4);
static_assert(kDecideWithin < kJoinAttempt);

// Checks over TLS whether the node with this id is at the address.
Task<Status> verify_node_at(Env& env, const net::Identity& self, Address address, NodeId who) {
  Instant deadline = env.now() + kAddressProbeTimeout;
  auto connecting = with_deadline<std::unique_ptr<Connection>>(env, deadline, env.network().connect(address));
  CO_ASSIGN_OR_RETURN(std::unique_ptr<Connection> connection, co_await std::move(connecting));
  net::TlsContext context(self);
  net::TlsStream stream(context, std::move(connection), net::TlsSide::client, who);
  Status proven = co_await with_deadline<void>(env, deadline, stream.handshake());
  stream.close();
  co_return proven;
}

// If many nodes join at once, most members know few others: prefer those that joined earlier.
std::vector<Member> contacts_for(const MemberDirectory& directory, const NodeId& newcomer, Random& random) {
  std::vector<Member> contacts = sample_alive(directory, newcomer, 2 * kContactsGiven, random);
  auto age = [&](const Member& it) { return directory.position() - directory.last_change(it.id); };
  std::ranges::stable_sort(contacts, std::greater(), age);
  if (contacts.size() > kContactsGiven) contacts.resize(kContactsGiven);
  return contacts;
}

// Adds recent changes, which the contacts may not know yet. They will report later ones.
void add_latest(const MemberDirectory& directory, std::vector<Member>& members) {
  std::size_t bytes = 0;
  auto add = [&](std::size_t index, std::uint32_t) {
    members.push_back(directory.at(index));
    bytes += encode(members.back()).size();
    return bytes < kLateBytes;
  };
  directory.changed_since(directory.position() - kLateChanges, add);
}

// A machine that lost its disk returns as a new node at the address of its old one. If the new node is verified to be
// at the address and the old one is dead, the old one is recorded as having left. If only its address was reused, it
// rejoins from another one later. If the new node is not at the address, it may be configured with a wrong one.
Task<Status> replace_at(Env& env, const net::Identity& self, Membership& membership, Address address, NodeId newcomer) {
  const MemberDirectory& directory = membership.directory();
  std::vector<NodeId> before;
  for (std::size_t index = 0; index < directory.size(); ++index) {
    if (!is_member(directory.state_at(index)) || directory.id_at(index) == newcomer) continue;
    if (directory.address_is(index, address)) before.push_back(directory.id_at(index));
  }
  for (const NodeId& old : before) {
    if (old == self.id()) co_return Error(Code::exists, "the address is this node's own");
    std::string name = directory.name(old);
    Status there = co_await verify_node_at(env, self, address, newcomer);
    if (there.is(Code::cancelled)) co_return there;
    if (!there.ok()) {
      Status still = co_await verify_node_at(env, self, address, old);
      if (still.ok()) co_return Error(Code::exists, "member " + name + " is alive at " + address.to_string());
      co_return Error(Code::busy, "this node cannot reach the new member at " + address.to_string() +
                                      ", which is the address of member " + name);
    }
    if (directory.health(old) != Health::dead)
      co_return Error(Code::busy, "member " + name + ", which has this address, is not confirmed dead yet");
    env.log().info("members", "a new member replaces a dead one with the same address", Field("member", name),
                   Field("old", old), Field("new", newcomer));
    CO_RETURN_IF_ERROR(co_await decide_state(membership, old, MembershipState::left, kDecideWithin));
  }
  co_return Status();
}

// A container that lost its disk returns with its name, but not always at its address. If the old node was only down,
// it rejoins later.
Task<Status> replace_named(Env& env, const net::Identity& self, Membership& membership, NodeLocation location,
                           NodeId newcomer) {
  const MemberDirectory& directory = membership.directory();
  if (location.machine.empty()) co_return Status();
  std::vector<Member> namesakes;
  directory.for_each([&](const Member& it) {
    const bool same = it.location.zone == location.zone && it.name() == node_name(newcomer, location);
    if (same && is_member(it.state) && it.id != newcomer && it.id != self.id()) namesakes.push_back(it);
  });
  for (const Member& old : namesakes) {
    if (directory.health(old.id) != Health::dead) {
      const Status running = co_await verify_node_at(env, self, old.address, old.id);
      if (running.ok()) continue;
      co_return Error(Code::busy, "member " + old.name() + ", which has this name, is not confirmed dead yet");
    }
    env.log().info("members", "a new member replaces a dead one with the same name", Field("member", old.name()),
                   Field("old", old.id), Field("new", newcomer));
    CO_RETURN_IF_ERROR(co_await decide_state(membership, old.id, MembershipState::left, kDecideWithin));
  }
  co_return Status();
}

net::PresentedCredential peers_credential(const net::Secret& secret, const ClusterId& cluster) {
  return {net::CredentialKind::join_token, net::kPeersCredential, secret, cluster};
}

}  // namespace

Task<Status> Membership::join(net::JoinToken token, Duration timeout) {
  CHECK(!started_ && !has_cluster());
  // Listen before joining, so that members can verify the address.
  CO_RETURN_IF_ERROR(listen());
  CO_RETURN_IF_ERROR(co_await start_check_.announce());
  Instant deadline = env_.now() + timeout;
  CO_ASSIGN_OR_RETURN(net::JoinResponse answer, co_await ask_to_join(token, deadline));
  if (answer.keys.empty() || answer.keys.size() > net::kClusterKeysMax || answer.self.id != id())
    co_return Error(Code::bad_message, "invalid response to the join request");
  state_.cluster = token.cluster;
  state_.settings = answer.settings;
  state_.self = answer.self;
  state_.keys = answer.keys;
  // With the secret this node accepts requests, so it must know the members, including itself.
  CO_RETURN_IF_ERROR(directory_.merge_all(answer.contacts));
  CO_RETURN_IF_ERROR(directory_.merge(self_member()));
  // Save the contacts first, so that a node that belongs to a cluster always has some.
  CO_RETURN_IF_ERROR(co_await store_.save_contacts(answer.contacts));
  CO_RETURN_IF_ERROR(co_await save_state());
  for (const Member& member : answer.contacts) {
    bool good = member.id != id() && member.health == Health::alive && is_member(member.state);
    if (good && first_contacts_.size() < kContactsGiven) first_contacts_.emplace_back(member.id, member.address);
  }
  co_return begin(true);
}

Task<Result<net::AskPeerResponse>> Membership::ask_peer(Address peer, Duration timeout) {
  net::SecureHandshaker asker(env_.random(), local_end(), credentials_,
                              peers_credential(*options_.peers_secret, ClusterId()));
  const net::Target target(peer);
  const net::AskPeerRequest request{};
  co_return co_await call_once<net::AskPeer>(env_, net_context_, asker, target, request, env_.now() + timeout);
}

// Tries the addresses one after the other until the deadline.
Task<Result<net::JoinResponse>> Membership::ask_to_join(net::JoinToken token, Instant deadline) {
  const bool as_peer = options_.peers_secret == token.secret;
  net::SecureHandshaker joiner(env_.random(), local_end(), credentials_,
                               as_peer ? peers_credential(token.secret, token.cluster) : token.present());
  net::JoinRequest request{.address = address(),
                           .location = options_.location,
                           .capacity = options_.capacity,
                           .boot_epoch = state_.boot_epoch};
  std::vector<Address> addresses;
  if (!as_peer) addresses = options_.seeds;
  addresses.insert(addresses.end(), token.addresses.begin(), token.addresses.end());
  while (true) {
    Error last(Code::unreachable, "the token has no address");
    for (const Address& address : addresses) {
      Instant until = std::min(deadline, env_.now() + kJoinAttempt);
      net::Target target(address);
      auto answer = co_await call_once<net::Join>(env_, net_context_, joiner, target, request, until);
      if (answer.ok()) co_return std::move(*answer);
      last = std::move(answer).error().with_context(address.to_string());
      if (last.is(Code::cancelled)) co_return last;
      env_.log().debug("members", "join attempt failed", Field("by", address.to_string()), Field("error", last));
    }
    if (!code_info(last.code()).retry_may_help || env_.now() + kJoinPause >= deadline) co_return last;
    double share = 0.5 + env_.random().unit();
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, std::chrono::duration_cast<Duration>(kJoinPause * share)));
  }
}

Task<Result<net::Reply<net::Join>>> Membership::serve_join(net::RequestContext context, net::JoinRequest request) {
  if (context.peer->role != net::Role::joiner || !context.peer->encrypted)
    co_return Error(Code::permission_denied, "joining requires a token and TLS");
  NodeId newcomer = context.peer->id;
  if (!takes_part_ || !decisions_) co_return Error(Code::busy, "this node does not accept new members yet");
  if (request.address.host.empty() || request.address.port == 0)
    co_return Error(Code::invalid_argument, "the address of the new member is missing");
  if (request.address.host.size() > kHostNameMax) co_return Error(Code::invalid_argument, "the host name is too long");
  if (directory_.size() >= kMembersMax && !directory_.knows(newcomer))
    co_return Error(Code::busy, "the member directory is full");
  // admit() decides this, but a node that it will refuse should not retire another one.
  if (!request.location.encrypted) CO_RETURN_IF_ERROR(check_unencrypted_allowed(state_.settings));
  CO_RETURN_IF_ERROR(context.peer->levels.check(state_.settings.format_level));
  CO_RETURN_IF_ERROR(co_await replace_at(env_, state_.identity, *this, request.address, newcomer));
  if (options_.peers_secret)
    CO_RETURN_IF_ERROR(co_await replace_named(env_, state_.identity, *this, request.location, newcomer));
  auto admitting = decisions_->admit(newcomer, request.location, request.capacity, kDecideWithin, context.peer->levels);
  CO_ASSIGN_OR_RETURN(MembershipDecision decision, co_await std::move(admitting));
  Member member{.id = newcomer, .address = request.address, .boot_epoch = request.boot_epoch};
  set_decision(member, decision);
  CO_RETURN_IF_ERROR(directory_.merge(member));
  env_.log().info("members", "node joined", Field("member", node_name(newcomer, request.location)),
                  Field("id", newcomer), Field("address", request.address.to_string()));
  net::JoinResponse response{.keys = state_.keys,
                             .settings = state_.settings,
                             .self = *directory_.find(newcomer),
                             .contacts = contacts_for(directory_, newcomer, env_.random())};
  response.contacts.push_back(*directory_.find(id()));
  (void)add_evicted(0, response.contacts);
  add_latest(directory_, response.contacts);
  co_return net::Reply<net::Join>(std::move(response));
}

}  // namespace vnetfs::dht

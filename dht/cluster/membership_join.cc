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

}  // namespace

Task<Status> Membership::join(net::JoinToken token, Duration timeout) {
  CHECK(!started_ && !has_cluster());
  // Listen before joining, so that members can verify the address.
  if (!server_.listening()) CO_RETURN_IF_ERROR(server_.listen(options_.listen));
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

// Tries the addresses one after the other until the deadline.
Task<Result<net::JoinResponse>> Membership::ask_to_join(net::JoinToken token, Instant deadline) {
  net::SecureHandshaker joiner(env_.random(), local_end(), credentials_, token.present());
  net::JoinRequest request{.address = address(),
                           .location = options_.location,
                           .capacity = options_.capacity,
                           .boot_epoch = state_.boot_epoch};
  std::vector<Address> addresses = options_.seeds;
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
  CO_RETURN_IF_ERROR(co_await replace_at(request.address, newcomer));
  auto admitting = decisions_->admit(newcomer, request.location, request.capacity, kDecideWithin);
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

// A machine that lost its disk returns as a new node at the address of its old one. If the new node is verified to be
// at the address and the old one is dead, the old one is recorded as having left. If only its address was reused, it
// rejoins from another one later. If the new node is not at the address, it may be configured with a wrong one.
Task<Status> Membership::replace_at(Address address, NodeId newcomer) {
  std::vector<NodeId> before;
  for (std::size_t index = 0; index < directory_.size(); ++index) {
    if (!is_member(directory_.state_at(index)) || directory_.id_at(index) == newcomer) continue;
    if (directory_.address_is(index, address)) before.push_back(directory_.id_at(index));
  }
  for (const NodeId& old : before) {
    if (old == id()) co_return Error(Code::exists, "the address is this node's own");
    std::string name = directory_.name(old);
    Status there = co_await verify_node_at(env_, state_.identity, address, newcomer);
    if (there.is(Code::cancelled)) co_return there;
    if (!there.ok()) {
      Status still = co_await verify_node_at(env_, state_.identity, address, old);
      if (still.ok()) co_return Error(Code::exists, "member " + name + " is alive at " + address.to_string());
      co_return Error(Code::busy, "this node cannot reach the new member at " + address.to_string() +
                                      ", which is the address of member " + name);
    }
    if (directory_.health(old) != Health::dead)
      co_return Error(Code::busy, "member " + name + ", which has this address, is not confirmed dead yet");
    env_.log().info("members", "a new member replaces a dead one with the same address", Field("member", name),
                    Field("old", old), Field("new", newcomer));
    CO_RETURN_IF_ERROR(co_await decide_state(*this, old, MembershipState::left, kDecideWithin));
  }
  co_return Status();
}

}  // namespace vnetfs::dht

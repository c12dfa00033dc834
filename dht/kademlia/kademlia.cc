#include "dht/kademlia/kademlia.h"

#include <algorithm>
#include <utility>

#include "dht/kademlia/lookup.h"
#include "net/channel.h"

namespace vnetfs::dht {

Kademlia::Kademlia(Env& env, net::Peers& peers, Contact self, KademliaOptions options)
    : env_(env), peers_(peers), self_(std::move(self)), options_(std::move(options)), table_(self_.id, limits()) {
  CHECK(options_.check_after > Duration(0));
}

void Kademlia::start() {
  scanned_ = options_.externally_maintained;
  if (!options_.externally_maintained) tasks_.spawn(maintain());
}

Task<void> Kademlia::stop() {
  stopped_ = true;
  co_await tasks_.stop();
}

TableLimits Kademlia::limits() const {
  if (options_.all_to_all) return {.bucket_max = kTableMax, .replacements_max = kTableMax};
  return {.bucket_max = options_.bucket_max};
}

void Kademlia::set_all_to_all(bool all_to_all) {
  options_.all_to_all = all_to_all;
  table_.set_limits(limits());
  // Until the id space is scanned, lookups query the network.
  scanned_ = options_.externally_maintained;
  neighbours_due_ = Instant();
  neighbours_wait_ = kNeighboursFirst;
}

bool Kademlia::wanted(const Contact& contact) const {
  return contact.id != self_.id && callable(contact) && (!options_.admissible || options_.admissible(contact.id));
}

// Prefers the address at which the node responded to this one over an address that others named.
net::Target Kademlia::target_of(const Contact& contact) const {
  const RoutingTable::VerifiedContact* known = table_.find(contact.id);
  return net::Target(contact.id, known && known->failures == 0 ? known->contact.address : contact.address);
}

void Kademlia::met(const net::PeerInfo& peer) {
  if (stopped_ || peer.role != net::Role::member) return;
  Contact contact{.id = peer.id, .address = peer.advertised};
  if (!wanted(contact)) return;
  const RoutingTable::VerifiedContact* known = table_.find(contact.id);
  if (known && known->contact.address == contact.address) return table_.heard(contact.id, env_.now());
  if (joining_through_ && *joining_through_ == contact.address) return;
  bool moved = known != nullptr;
  table_.named(contact);
  if (checks_ < kChecksMax && (moved || table_.worth_verifying(contact.id))) begin_check(std::move(contact));
}

void Kademlia::named(const Contact& contact) {
  if (wanted(contact)) table_.named(contact);
}

void Kademlia::add_trusted(const Contact& contact) {
  if (table_.find(contact.id) || table_.has_space(contact.id)) answered(contact);
}

void Kademlia::answered(const Contact& contact) {
  if (wanted(contact)) table_.verified(contact, env_.now());
  counters_.contacts.set(table_.size());
}

void Kademlia::learn_failure(const Contact& contact, const Error& error) {
  switch (error.code()) {
    case Code::cancelled:
      return;
    case Code::busy:
      // It is alive, but not verified.
      return table_.dismiss(contact.id);
    case Code::unauthenticated:
    case Code::wrong_cluster:
      // Another node has this address now.
      return table_.forget(contact.id);
    default:
      return table_.failed(contact.id);
  }
}

std::vector<Contact> Kademlia::answer(const Id& target, std::size_t count, const NodeId& asker) {
  counters_.questions.add();
  table_.heard(asker, env_.now());
  count = std::min(count, kAnswerContactsMax);
  if (count == 0) return {};
  std::vector<Contact> nearest = table_.closest(target, count + 1);
  std::erase_if(nearest, [&asker](const Contact& contact) { return contact.id == asker; });
  if (nearest.size() > count) nearest.resize(count);
  return nearest;
}

Task<Result<LookupResult>> Kademlia::find(Id target, FindOptions options) {
  if (stopped_) co_return Error(Code::closed, "shutting down");
  if (lookups_ >= kLookupsMax) co_return Error(Code::busy, "too many lookups").with_retry_after(net::kBusyRetryMs);
  options.count = std::clamp<std::size_t>(options.count, 1, kBucketMax);
  struct Counted {
    std::size_t& count;
    explicit Counted(std::size_t& c) : count(c) { ++count; }
    ~Counted() { --count; }
  };
  Counted counted(lookups_);
  counters_.lookups.add();
  if (options_.all_to_all && scanned_ && !table_.full()) co_return co_await find_locally(target, options);
  if (std::size_t bucket = table_.bucket_of(target); bucket < refreshed_.size()) refreshed_[bucket] = env_.now();
  Lookup lookup(*this, target, options);
  auto found = co_await lookup.run();
  if (found.ok()) {
    counters_.hops.record(found->hops);
    counters_.requests.add(found->requests);
  } else {
    counters_.lookups_failed.add();
  }
  co_return found;
}

Task<Result<LookupResult>> Kademlia::find_locally(Id target, FindOptions options) {
  Instant deadline = env_.now() + options.timeout;
  LookupResult found;
  while (true) {
    found.nearest = table_.closest(target, options.count);
    const bool ours = add_self(target, options.count, found.nearest);
    if (!options.confirm || ours) co_return found;
    if (env_.now() >= deadline) co_return Code::timed_out;
    Contact nearest = found.nearest.front();
    ++found.requests;
    Status there = co_await ping(nearest);
    if (stopped_ || there.is(Code::cancelled)) co_return Code::cancelled;
    found.hops = 1;
    if (there.ok()) co_return found;
    ++found.failures;
    // If the failure says nothing about the node, it stays in the table, and the result cannot be confirmed.
    const RoutingTable::VerifiedContact* known = table_.find(nearest.id);
    if (known && known->failures == 0) co_return Error(Code::unreachable, "the nearest node does not respond");
  }
}

bool Kademlia::add_self(const Id& target, std::size_t count, std::vector<Contact>& nearest) const {
  auto position = std::ranges::find_if(nearest, [&](const Contact& it) { return closer(target, self_.id, it.id); });
  nearest.insert(position, self_);
  if (nearest.size() > count) nearest.pop_back();
  return nearest.front().id == self_.id;
}

Task<Status> Kademlia::ping(Contact contact) {
  net::FindNodeRequest request{.target = self_.id};
  net::Target to(contact.id, contact.address);
  bool connected = peers_.connected(to);
  auto reply = co_await peers_.call<net::FindNode>(to, request, net::CallOptions(kQueryTimeout));
  const RoutingTable::VerifiedContact* known = table_.find(contact.id);
  if (reply.is(Code::timed_out) && known && known->contact.address != contact.address) {
    // The open connection leads to the previous address.
    peers_.renew(contact.id, net::Purpose::control, Error(Code::closed, "the node has another address now"));
    reply = co_await peers_.call<net::FindNode>(to, request, net::CallOptions(kQueryTimeout));
  }
  if (reply.ok()) {
    answered(contact);
  } else {
    learn_failure(contact, reply.error());
  }
  // Close connections that were opened only for this ping.
  if (!connected) peers_.close_if_idle(to);
  if (!reply.ok()) co_return std::move(reply).error();
  co_return Status();
}

void serve_kademlia(net::Dispatcher& dispatcher, Kademlia& kademlia) {
  dispatcher.on<net::FindNode>(
      [&kademlia](net::RequestContext& context, net::FindNodeRequest& request) -> Result<net::FindNodeResponse> {
        return net::FindNodeResponse{.nodes = kademlia.answer(request.target, request.count, context.peer->id)};
      });
}

}  // namespace vnetfs::dht

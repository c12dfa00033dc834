// Joins the network, starting from one address.
#include <algorithm>
#include <deque>
#include <utility>

#include "base/log.h"
#include "dht/kademlia/kademlia.h"
#include "dht/kademlia/lookup.h"

namespace vnetfs::dht {

Task<Status> Kademlia::bootstrap(std::vector<Address> addresses, Duration timeout) {
  if (addresses.empty()) co_return Error(Code::invalid_argument, "no address to join the network through");
  Instant deadline = env_.now() + timeout;
  Duration wait = kBootstrapRetryMin;
  scanned_ = false;
  while (true) {
    Error last(Code::unreachable);
    for (const Address& address : addresses) {
      joining_through_ = address;
      Status greeted = co_await join_through(address);
      joining_through_.reset();
      if (greeted.ok() || greeted.is(Code::cancelled)) co_return greeted;
      last = greeted.error();
      env_.log().info("dht", "cannot join the network through this address", Field("address", address.to_string()),
                      Field("error", last));
    }
    if (env_.now() + wait >= deadline)
      co_return Error(Code::timed_out,
                      "cannot join the network through any of the given addresses: " + std::string(last.message()));
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, jittered(wait)));
    wait = std::min(2 * wait, kBootstrapRetryMax);
  }
}

Task<Status> Kademlia::join_through(Address address) {
  net::Target to(address);
  Instant deadline = env_.now() + kQueryTimeout;
  CO_ASSIGN_OR_RETURN(net::Channel * channel, co_await peers_.channel(to, net::Purpose::control, deadline));
  Contact contact{.id = channel->peer().id, .address = channel->peer().advertised};
  if (contact.id == self_.id) co_return Error(Code::invalid_argument, address.to_string() + " is this node itself");
  net::FindNodeRequest request{.target = self_.id, .count = static_cast<std::uint16_t>(kBucketMax)};
  auto reply = co_await channel->call<net::FindNode>(std::move(request), net::CallOptions(kQueryTimeout));
  peers_.close_if_idle(to);
  if (!reply.ok()) co_return std::move(reply).error();
  // If it advertises no other address, it has just responded at this one.
  if (!callable(contact)) contact.address = address;
  if (contact.address == address) {
    answered(contact);
  } else {
    named(contact);
  }
  Lookup lookup(*this, self_.id, {.count = kBucketMax});
  lookup.start_from(contact, reply->response.nodes);
  auto found = co_await lookup.run();
  if (!found.ok()) co_return std::move(found).error();
  if (options_.all_to_all) {
    co_await scan_id_space();
  } else {
    mark_neighbourhood_complete(*found);
  }
  scanned_ = true;
  neighbours_due_ = env_.now() + jittered(neighbours_wait_);
  co_return Status();
}

// The buckets of this node's neighbourhood are complete now, since no other nodes are that near. Marks farther buckets
// with few contacts as due for a refresh.
void Kademlia::mark_neighbourhood_complete(const LookupResult& found) {
  std::size_t home = found.nearest.size() < kBucketMax ? 0 : table_.depth();
  for (const Contact& contact : found.nearest)
    if (contact.id != self_.id) home = std::min(home, table_.bucket_of(contact.id));
  refreshed_.resize(std::max(refreshed_.size(), table_.depth()), kNever);
  for (std::size_t i = 0; i < table_.depth(); ++i)
    if (i >= home || (refreshed_[i] == kNever && table_.bucket_size(i) >= kBucketFew)) refreshed_[i] = env_.now();
}

namespace {
// Ids with a longer common prefix are not random.
constexpr int kRegionBitsMax = 64;

struct Region {
  Id prefix;
  int bits = 0;
};

Region half(const Region& region, bool upper) {
  Region part = region;
  if (upper)
    part.prefix.bytes[static_cast<std::size_t>(region.bits) / 8] |=
        static_cast<std::uint8_t>(0x80 >> (region.bits % 8));
  ++part.bits;
  return part;
}
}  // namespace

// Scans the id space region by region and splits regions with more than a few contacts, until the queried nodes are so
// near that they know all nodes there. Contacts are verified between the levels, so that they can be queried.
Task<void> Kademlia::scan_id_space() {
  std::deque<Region> regions(1);
  int level = 0;
  for (std::size_t asked = 0; !regions.empty() && asked < kScanQueriesMax; ++asked) {
    Region region = regions.front();
    regions.pop_front();
    if (region.bits > level) {
      level = region.bits;
      co_await verify_all();
    }
    net::FindNodeRequest request{.target = region.prefix, .count = static_cast<std::uint16_t>(kAnswerContactsMax)};
    auto told = co_await query_nearest(std::move(request));
    if (told.is(Code::cancelled)) co_return;
    if (!told.ok()) break;
    std::size_t inside = 0;
    for (const Contact& contact : *told) {
      named(contact);
      inside += region.prefix.distance(contact.id).leading_zeros() >= region.bits ? 1 : 0;
    }
    if (inside <= kBucketFew || region.bits >= kRegionBitsMax) continue;
    regions.push_back(half(region, false));
    regions.push_back(half(region, true));
  }
  co_await verify_all();
}

// Queries the known nodes nearest to the target one after the other until one responds.
Task<Result<std::vector<Contact>>> Kademlia::query_nearest(net::FindNodeRequest request) {
  Error last(Code::unreachable, "no other node is known");
  std::vector<Contact> nearest = table_.candidates(request.target, kBucketFew);
  for (const Contact& contact : nearest) {
    net::Target to(contact.id, contact.address);
    auto reply = co_await peers_.call<net::FindNode>(std::move(to), request, net::CallOptions(kQueryTimeout));
    if (reply.ok()) {
      answered(contact);
      if (reply->response.nodes.size() > kAnswerContactsMax) reply->response.nodes.resize(kAnswerContactsMax);
      co_return std::move(reply->response.nodes);
    }
    learn_failure(contact, reply.error());
    last = reply.error();
    if (last.is(Code::cancelled)) break;
  }
  co_return last;
}

Task<void> Kademlia::verify_all() {
  while (!stopped_) {
    while (checks_ < kVerifyAtOnce) {
      auto contact = table_.next_to_verify();
      if (!contact) break;
      begin_check(std::move(*contact));
    }
    if (checks_ == 0) break;
    bool woken = co_await checked_.wait();
    if (!woken) break;
  }
}

}  // namespace vnetfs::dht

// Kademlia: finds the nodes nearest to an id without knowing all nodes. Owns the routing table, runs lookups and
// maintains the table. See docs/design/kademlia.md.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "base/env.h"
#include "base/event.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "dht/kademlia/routing_table.h"
#include "net/peers.h"

namespace vnetfs::dht {

struct KademliaOptions {
  // For the topology `all-to-all`: buckets are unbounded, up to kTableMax contacts in total, and lookups are answered
  // locally.
  bool all_to_all = false;
  std::size_t bucket_max = kBucketMax;  // in the topology `ring`
  // Contacts that were silent for this long are pinged. Other traffic, such as heartbeats, counts.
  Duration check_after = kCheckAfter;
  Duration refresh_after = kRefreshAfter;  // for a bucket without a lookup
  // A trusted source reports every node that joins, moves or leaves through add_trusted() and forget(). The table then
  // needs no pings or refreshes.
  bool externally_maintained = false;
  // Which nodes may be contacts. Default: all that have authenticated as members.
  std::function<bool(const NodeId&)> admissible;
};

struct FindOptions {
  std::size_t count = kFindCount;  // at most kBucketMax
  Duration timeout = kLookupTimeout;
  // In `all-to-all`: ping the nearest node before returning it.
  bool confirm = false;
};

struct LookupResult {
  std::vector<Contact> nearest;  // includes this node if it is near enough
  unsigned hops = 0;             // successive requests on the path to the nearest node; 0: known locally
  unsigned requests = 0;
  unsigned failures = 0;
};

class Lookup;

class Kademlia {
 public:
  // `self`: the address that other nodes should use.
  Kademlia(Env& env, net::Peers& peers, Contact self, KademliaOptions options);

  // Starts maintenance of the table.
  void start();
  // Stops maintenance. Calls of bootstrap() and find() must have returned before destruction.
  Task<void> stop();

  // Joins the network through any of these addresses. Tries them in turn until one responds and the neighbourhood of
  // this node is known. `timed_out` includes the last error.
  Task<Status> bootstrap(std::vector<Address> addresses, Duration timeout);

  // The nodes nearest to the target, nearest first. All of them responded during the lookup, or in `all-to-all` are
  // known to be alive. `unreachable`: no known contact responds. `busy`: too many lookups.
  Task<Result<LookupResult>> find(Id target, FindOptions options = FindOptions());

  // --- events to learn from ---
  // A handshake has authenticated this peer.
  void met(const net::PeerInfo& peer);
  // A trusted source names this node; it is verified before use.
  void named(const Contact& contact);
  // As above, but the node may enter the table without verification if there is space.
  void add_trusted(const Contact& contact);
  // The node responded to a request sent to this address.
  void answered(const Contact& contact);
  // The node is no longer a member.
  void forget(const NodeId& id) { table_.forget(id); }

  // Follows a change of the topology, at any time.
  void set_all_to_all(bool all_to_all);

  std::vector<Contact> answer(const Id& target, std::size_t count, const NodeId& asker);
  const RoutingTable& table() const { return table_; }
  const Contact& self() const { return self_; }
  void set_self_address(Address address) { self_.address = std::move(address); }
  std::size_t lookups() const { return lookups_; }

 private:
  friend class Lookup;
  bool wanted(const Contact& contact) const;
  TableLimits limits() const;
  net::Target target_of(const Contact& contact) const;
  void learn_failure(const Contact& contact, const Error& error);
  Task<Result<LookupResult>> find_locally(Id target, FindOptions options);
  // Adds this node to a sorted result, if it is among the first `count`. Returns whether it is the nearest.
  bool add_self(const Id& target, std::size_t count, std::vector<Contact>& nearest) const;
  Task<Status> ping(Contact contact);

  // bootstrap.cc
  Task<Status> join_through(Address address);
  void mark_neighbourhood_complete(const LookupResult& found);
  Task<void> scan_id_space();
  Task<Result<std::vector<Contact>>> query_nearest(net::FindNodeRequest request);
  Task<void> verify_all();

  // maintenance.cc
  Task<void> maintain();
  void run_maintenance();
  void begin_check(Contact contact);
  Task<void> check(Contact contact);
  Task<void> refresh();
  Task<void> refresh_neighbourhood();
  Id random_in_bucket(std::size_t index);
  Duration jittered(Duration duration);

  Env& env_;
  net::Peers& peers_;
  Contact self_;
  KademliaOptions options_;
  RoutingTable table_;
  std::vector<Instant> refreshed_;  // by bucket: the latest lookup of an id in it
  Instant neighbours_due_;
  Duration neighbours_wait_ = kNeighboursFirst;
  // In `all-to-all`: the whole id space was scanned. Until then, lookups query the network.
  bool scanned_ = false;
  std::optional<Address> joining_through_;  // the address that bootstrap() is trying
  bool refreshing_ = false;                 // refresh() is running
  std::size_t checks_ = 0;                  // in progress
  std::size_t lookups_ = 0;
  bool stopped_ = false;
  struct Counters {
    Metrics& registry;
    Counter& lookups = registry.counter("vortex_dht_lookups_total", "Lookups of nodes by id");
    Counter& lookups_failed = registry.counter("vortex_dht_lookups_failed_total", "Lookups that found no node");
    Counter& requests = registry.counter("vortex_dht_lookup_requests_total", "Requests sent by lookups");
    Counter& questions = registry.counter("vortex_dht_find_node_requests_total", "FindNode requests answered");
    Counter& checks = registry.counter("vortex_dht_contact_checks_total", "Checks whether a contact still responds");
    Counter& checks_failed =
        registry.counter("vortex_dht_contact_checks_failed_total", "Contact checks without a response");
    Gauge& contacts = registry.gauge("vortex_dht_contacts", "Contacts in the routing table");
    Histogram& hops = registry.histogram("vortex_dht_lookup_hops", "Consecutive requests per lookup");
  };
  Counters counters_{env_.metrics()};
  Event checked_{env_.loop()};  // notified when a check ends
  TaskGroup tasks_{env_.loop()};
};

// Registers FindNode. The dispatcher's channels must be closed before the instance is destroyed.
void serve_kademlia(net::Dispatcher& dispatcher, Kademlia& kademlia);

}  // namespace vnetfs::dht

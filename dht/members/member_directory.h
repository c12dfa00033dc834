// The member directory: every member of the cluster in 64 bytes and its names. Each node has a complete copy, merged
// from gossip.
//
// Two parts of an entry are versioned separately. Address and health are versioned by (boot epoch, incarnation), which
// only the member itself raises; for equal versions the more severe health wins, so a member refutes a suspicion by
// raising its incarnation. Membership state, location and capacity are decided by the cluster and versioned by the
// decision. Merging is commutative: nodes that have received the same statements have equal directories.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/random.h"
#include "dht/members/intern_pool.h"
#include "dht/members/member.h"
#include "net/messages/peer_checks.h"

namespace vnetfs::dht {

// What a merge changed.
struct MemberChange {
  bool added = false;
  bool new_incarnation = false;  // a higher boot epoch or incarnation, possibly with another address
  bool restarted = false;        // a higher boot epoch: promises and staged state of the previous one are void
  bool address = false;
  bool health = false;
  bool returned = false;     // was dead in this node's view and is not any more; `health` is set as well
  bool decision = false;     // membership state, maintenance, location or capacity
  bool maintenance = false;  // has started or stopped; `decision` is set as well
  bool exact = false;        // the directory now states exactly what was merged
  bool any() const { return added || new_incarnation || address || health || decision; }
};

class MemberDirectory {
 public:
  static constexpr std::size_t kBuckets = 256;
  using Digests = std::array<std::uint32_t, kBuckets>;
  // Receives the member as it is now, and what changed.
  using Observer = std::function<void(const Member& now, const MemberChange& change)>;

  MemberDirectory();
  ~MemberDirectory();
  MemberDirectory(const MemberDirectory&) = delete;
  MemberDirectory& operator=(const MemberDirectory&) = delete;

  // Changes nothing and returns invalid_argument if a field exceeds its limit, or busy if the directory is full.
  Result<MemberChange> merge(const Member& member);
  // Stops at the first error.
  Status merge_all(const std::vector<Member>& members);

  std::optional<Member> find(const NodeId& id) const;
  HealthVersion health_version(const NodeId& id) const;  // all zero if the member is unknown
  bool knows(const NodeId& id) const { return index_of(id).has_value(); }
  // Without copying the entry. An unknown member is reported as dead and left.
  Health health(const NodeId& id) const;
  MembershipState membership_state(const NodeId& id) const;
  bool in_maintenance(const NodeId& id) const;
  // An unknown member has the empty location. The reference is valid until the next merge.
  const NodeLocation& location(const NodeId& id) const;
  // For messages; qualified if another member has the same name. Takes linear time.
  std::string name(const NodeId& id) const;
  FailureDomains domains(const NodeId& id) const { return domains_of(id, location(id)); }
  // Whether two different nodes are on one machine.
  bool are_siblings(const NodeId& a, const NodeId& b) const {
    return a != b && !location(a).machine.empty() && domains(a).machine == domains(b).machine;
  }

  std::size_t size() const { return size_; }
  // Number of members that are not dead, and of all members. Nodes that left or were evicted do not count.
  std::size_t alive() const { return alive_; }
  std::size_t member_count() const { return member_count_; }

  // for_each() visits in insertion order, which is reproducible but differs between nodes; all() sorts by id.
  void for_each(const std::function<void(const Member&)>& visit) const;
  std::vector<Member> all() const;
  // By insertion index, for random choices.
  Member at(std::size_t index) const;
  // Fields of the entry at an index in [0, size()), without copying it.
  const NodeId& id_at(std::size_t index) const;
  Health health_at(std::size_t index) const;
  MembershipState state_at(std::size_t index) const;
  bool lives_at(std::size_t index) const { return is_member(state_at(index)) && health_at(index) != Health::dead; }
  bool address_is(std::size_t index, const Address& address) const;

  // Marks a member as dead in this node's view only, while this node cannot reach any other node. It is not gossiped,
  // since this node may be the one that is isolated, and is reset by any newer statement about the member's health.
  // find() and at() return what is gossiped; health(), health_at(), alive(), for_each(), all() and observers see this
  // node's view.
  void set_unreachable(const NodeId& id, bool unreachable);
  bool unreachable(const NodeId& id) const;

  // Marks a member as dead for so long that its data must be re-replicated. This node's view only; not gossiped.
  // It ends when the member returns or its maintenance starts.
  void set_lost(const NodeId& id, bool lost);
  bool lost(const NodeId& id) const;

  // Marks a member that runs, but should be avoided. Not gossiped: see docs/design/impaired-nodes.md.
  void set_impairment(const NodeId& id, std::optional<net::Impairment> cause);
  std::optional<net::Impairment> impairment(const NodeId& id) const;
  bool works(const NodeId& id) const { return health(id) != Health::dead && !impaired_.contains(id); }

  // Counters: changes of any kind, and changes that affect the ring (membership, location, capacity, lost).
  std::uint64_t changes() const { return changes_; }
  std::uint64_t placement_changes() const { return placement_changes_; }
  // Also counts members that become unreachable or impaired, or cease to be.
  std::uint64_t view_changes() const { return view_changes_; }

  // Observers are called within merge(), after each change. They may read the directory but not merge. Returns a number
  // for unobserve().
  std::uint64_t observe(Observer observer);
  void unobserve(std::uint64_t number) { observers_.erase(number); }

  // --- for gossip and anti-entropy ---
  // The position of the latest change. Changes before oldest_position() are no longer listed: a peer that is further
  // behind must compare digests.
  std::uint32_t position() const { return static_cast<std::uint32_t>(changes_); }
  std::uint32_t oldest_position() const;
  // Calls visit(index, position) for each member that changed after `position`, once and at its latest change, oldest
  // first, until it returns false.
  void changed_since(std::uint32_t position, const std::function<bool(std::size_t, std::uint32_t)>& visit) const;
  // The position of the member's latest change.
  std::uint32_t last_change(const NodeId& id) const;
  // The sum of all members' digests; equal for equal directories.
  std::uint32_t digest() const { return digest_; }
  const Digests& bucket_digests() const { return digests_; }
  static std::size_t bucket_of(const NodeId& id) { return id.bytes[0]; }

  // Bytes in memory.
  std::size_t memory() const;

 private:
  struct Entry;
  static constexpr std::size_t kBlock = 64;
  static constexpr std::size_t kLogMax = 4096;

  Entry& entry(std::size_t index) const;
  std::optional<std::size_t> index_of(const NodeId& id) const;
  std::size_t add(const NodeId& id);
  void insert_slot(std::size_t index);
  Member expand(const Entry& entry) const;
  Member expand_as_observed(const Entry& entry) const;
  Address address_of(const Entry& entry) const;
  bool same_address(const Entry& entry, const Address& address) const;
  Status set_address(Entry& entry, const Address& address);
  Status set_location(Entry& entry, const NodeLocation& location);
  void forget_unused_names();
  bool nothing_new(const Entry& entry, const Member& member) const;
  Status fill(Entry& entry, const Member& member);
  void notify(std::size_t index, const MemberChange& change);
  Status merge_health(Entry& entry, const Member& member, MemberChange& change);
  Status merge_decision(Entry& entry, const Member& member, MemberChange& change);
  // Remove the entry from, or add it to, the totals and digests.
  void subtract_from_totals(const Entry& entry);
  void add_to_totals(const Entry& entry);

  std::vector<std::unique_ptr<Entry[]>> blocks_;  // entries never move
  std::size_t size_ = 0;
  std::vector<std::uint32_t> slots_;  // open addressing; index + 1 of the entry, 0: free
  InternPool<std::string> hosts_{kMembersMax};
  InternPool<NodeLocation> locations_{kMembersMax};
  std::size_t alive_ = 0, member_count_ = 0;
  std::uint64_t changes_ = 0, placement_changes_ = 0, view_changes_ = 0;
  std::map<NodeId, net::Impairment> impaired_;
  std::vector<std::uint32_t> log_;  // the latest changes: index of the entry, at [position % kLogMax]
  std::uint32_t digest_ = 0;
  Digests digests_{};
  std::map<std::uint64_t, Observer> observers_;
  std::uint64_t next_observer_ = 1;
};

// Distinct members that are not dead, other than `self`, chosen at random.
std::vector<Member> sample_alive(const MemberDirectory& directory, const NodeId& self, std::size_t count,
                                 Random& random);

// A dead member other than `self` to probe again, in case it is back; often none in a large cluster with few dead
// members. If every member calls this once per round, about sixteen of them probe each dead member, independent of
// cluster size.
std::optional<Member> sample_dead(const MemberDirectory& directory, const NodeId& self, Random& random);

}  // namespace vnetfs::dht

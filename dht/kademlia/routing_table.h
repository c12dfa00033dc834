// The Kademlia routing table. Bucket i holds contacts whose ids share exactly i leading bits with this node's id.
//
// A bucket holds only verified contacts: they responded to a request at their address over a connection whose handshake
// proved their id. Contacts that were only named by others, or that connected to this node, wait in the bucket's
// replacement cache until they are verified. A full bucket keeps its contacts, since long-lived nodes tend to stay.
// Memory is bounded.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/time.h"
#include "dht/kademlia/contact.h"
#include "dht/kademlia/limits.h"

namespace vnetfs::dht {

struct TableLimits {
  std::size_t bucket_max = kBucketMax;
  std::size_t table_max = kTableMax;  // contacts in all buckets; the same limit applies to all replacement caches
  std::size_t replacements_max = kReplacementsMax;  // per replacement cache
};

class RoutingTable {
 public:
  struct VerifiedContact {
    Contact contact;
    Instant since;          // first response
    Instant heard;          // latest message
    unsigned failures = 0;  // consecutive ones since then
    Instant checked;        // when next_to_check() or next_to_challenge() last returned it
    Instant quiet() const { return heard > checked ? heard : checked; }
  };
  enum class AddResult { in_bucket, replacement, refused };

  RoutingTable(const NodeId& self, TableLimits limits);

  // The node has just responded at this address.
  AddResult verified(const Contact& contact, Instant now);
  // The node was named by others. Has no effect on contacts in buckets.
  AddResult named(const Contact& contact);
  // A message arrived from the node with this id, at whatever address.
  void heard(const NodeId& id, Instant now);
  // The node did not respond. A verified replacement takes its place. Without one it stays for a while, as the fault
  // may be on this side, but it is not passed on to others.
  void failed(const NodeId& id);
  // Removes the node from the replacement cache.
  void dismiss(const NodeId& id);
  // Removes the node altogether.
  void forget(const NodeId& id);
  // Higher limits take effect as contacts arrive. Lower ones remove contacts, first those with the most failures, then
  // the newest.
  void set_limits(TableLimits limits);

  // Nearest first, without contacts that failed recently.
  std::vector<Contact> closest(const Id& target, std::size_t count) const;
  // For this node's own lookups: if there are too few, adds contacts that failed recently, then replacements.
  std::vector<Contact> candidates(const Id& target, std::size_t count) const;
  // Would a new verified contact with this id enter its bucket?
  bool has_space(const NodeId& id) const;
  // Null unless it is in a bucket.
  const VerifiedContact* find(const NodeId& id) const { return const_cast<RoutingTable*>(this)->known_contact(id); }

  // A replacement to verify, because its bucket has space or holds a failed contact. Each is returned once.
  std::optional<Contact> next_to_verify();
  // The same for this node.
  bool worth_verifying(const NodeId& id);
  // The contact that was silent for longest, if for more than `silence`. Restarts its silence.
  std::optional<Contact> next_to_check(Instant now, Duration silence) { return most_silent(now, silence, false); }
  // The same among contacts of full buckets with verified replacements: if the contact does not respond, a replacement
  // takes its place.
  std::optional<Contact> next_to_challenge(Instant now, Duration silence) { return most_silent(now, silence, true); }

  std::size_t size() const { return size_; }
  std::size_t replacements() const { return replacements_; }
  std::size_t bucket_size(std::size_t index) const {
    return index < buckets_.size() ? buckets_[index].known.size() : 0;
  }
  // Number of buckets up to the last one in use.
  std::size_t depth() const { return buckets_.size(); }
  std::size_t bucket_of(const NodeId& id) const;
  bool full() const { return size_ >= limits_.table_max; }
  std::size_t memory_bytes() const;
  // Checks all invariants, for tests.
  void check_invariants() const;

 private:
  struct Replacement {
    Contact contact;
    bool verified = false;
    bool tried = false;  // its verification was started
    Instant heard;       // if verified
  };
  // A contact is in at most one of `known` and `replacements`, and in one bucket only.
  struct Bucket {
    std::vector<VerifiedContact> known;     // sorted by id; at most bucket_max
    std::vector<Replacement> replacements;  // oldest first; at most replacements_max
  };

  Bucket* bucket_at(const NodeId& id);
  Bucket& make_bucket(std::size_t index);
  VerifiedContact* known_contact(const NodeId& id);
  bool is_full(const Bucket& bucket) const { return bucket.known.size() >= limits_.bucket_max || full(); }
  void shrink();
  bool add(Bucket& bucket, const Contact& contact, Instant now);
  bool open(const Bucket& bucket) const;
  void drop_replacement(Bucket& bucket, const NodeId& id);
  std::optional<Contact> most_silent(Instant now, Duration silence, bool only_replaceable);
  AddResult add_replacement(Bucket& bucket, const Contact& contact, std::optional<Instant> verified);
  bool make_space(Bucket& bucket, const Contact& contact);
  void remove(Bucket& bucket, std::vector<VerifiedContact>::iterator position);
  bool promote(Bucket& bucket);
  // Appends the nearest contacts. `doubtful`: those that failed recently and replacements, instead of the others.
  void gather(const Id& target, std::size_t count, bool doubtful, std::vector<Contact>& result) const;

  const NodeId self_;
  TableLimits limits_;
  std::vector<Bucket> buckets_;
  std::size_t size_ = 0, replacements_ = 0;
  Instant last_heard_;
};

}  // namespace vnetfs::dht

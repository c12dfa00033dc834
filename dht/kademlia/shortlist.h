// The shortlist of one lookup: candidates sorted by their distance from the target, with the state of their requests.
//
// Invariants:
// 1. Ids are unique; an address occurs at most kIdsAtAddress times.
// 2. States change only from fresh to asked, from asked to late, and from either to answered or failed. Only fresh
//    entries are removed: the farthest beyond kShortlistMax, and those that an unreliable node named (kBadNamesMax of
//    its contacts failed, and more than kBadNamesPerGood for each that answered).
// 3. At most kConcurrentMax entries are asked, and at most kInFlightMax asked or late.
// 4. Only answered entries are results. The lookup is complete when the nearest entries, without failed ones, have all
//    answered: `count` of them with at most kOriginShare counted per network, or twice `count` regardless of networks;
//    or when no entry is left to query.
// 5. An entry is queried only if the lookup cannot complete without it, assuming that late ones fail.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "dht/kademlia/contact.h"
#include "dht/kademlia/limits.h"

namespace vnetfs::dht {

class Shortlist {
 public:
  Shortlist(const Id& target, std::size_t count);

  // From the routing table, or named by `source`. Ignored if known already or invalid.
  void add(const Contact& contact);
  void add(const Contact& contact, const NodeId& source);
  // A node that answered before the lookup began.
  void add_answered(const Contact& contact);

  // The next node to query; marks it as asked.
  std::optional<Contact> next();
  // The node answered at this address.
  void answered(const Contact& contact) { complete(contact.id, &contact.address); }
  void failed(const NodeId& id) { complete(id, nullptr); }
  void late(const NodeId& id);

  bool done() const;
  std::size_t in_flight() const { return asked_ + late_; }
  // The answered entries, nearest first, at most `count`.
  std::vector<Contact> result() const;
  // Number of successive requests on the path to the nearest result; 1 for a contact of the routing table, 0 without a
  // result.
  unsigned hops() const;
  std::size_t size() const { return entries_.size(); }
  void check_invariants() const;

 private:
  enum class State : std::uint8_t { fresh, asked, late, answered, failed };
  struct Entry {
    Contact contact;
    State state = State::fresh;
    std::uint16_t hops = 1;
    std::uint64_t origin = 0;
    NodeId source;            // the node that named it; zero for the routing table
    unsigned bad_names = 0;   // contacts it named that failed
    unsigned good_names = 0;  // contacts it named that answered
    bool unreliable() const { return bad_names >= kBadNamesMax && bad_names > kBadNamesPerGood * good_names; }
  };
  class Quorum;
  std::vector<Entry>::iterator position_of(const NodeId& id);
  Entry* find(const NodeId& id);
  void insert(Entry entry);
  void drop_farthest();
  // Ends a request, and rates the node that named the contact. Null: the request has failed.
  void complete(const NodeId& id, const Address* answered_at);

  const Id target_;
  const std::size_t count_;
  std::vector<Entry> entries_;
  std::size_t asked_ = 0, late_ = 0;
};

}  // namespace vnetfs::dht

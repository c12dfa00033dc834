// One iterative lookup: queries nodes ever closer to the target.
#pragma once

#include "dht/kademlia/kademlia.h"
#include "dht/kademlia/shortlist.h"

namespace vnetfs::dht {

class Lookup {
 public:
  Lookup(Kademlia& owner, const Id& target, FindOptions options);

  // A starting point besides the routing table: a node that has just responded, and the contacts it named.
  void start_from(const Contact& contact, const std::vector<Contact>& named);
  // Runs the lookup; call once.
  Task<Result<LookupResult>> run();

 private:
  void ask_more();
  Task<void> ask(Contact contact);
  void add_named(const Contact& from, const std::vector<Contact>& named);
  void mark_late();
  Result<LookupResult> make_result();

  struct Asked {
    NodeId id;
    Instant late_at;
  };
  Kademlia& owner_;
  Env& env_;
  const Id target_;
  const FindOptions options_;
  Shortlist list_;
  std::vector<Asked> asked_;  // in order of their requests; some have responded since
  unsigned requests_ = 0, failures_ = 0;
  bool changed_ = false;
  bool no_contacts_ = false;  // no other node was known
  WaitPoint waiting_{env_.loop()};
  TaskGroup queries_{env_.loop()};
};

}  // namespace vnetfs::dht

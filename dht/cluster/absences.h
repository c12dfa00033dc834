// Since when members have been dead, and when they become lost, so that their data is re-replicated.
#pragma once

#include <map>
#include <optional>

#include "base/clock.h"
#include "dht/members/member_directory.h"

namespace vnetfs::dht {

// A member that is alive only briefly now and then counts as absent throughout. One in maintenance does not become
// lost, and any return ends its absence.
class Absences {
 public:
  Absences(const Clock& clock, Duration lost_after) : clock_(clock), lost_after_(lost_after) {}

  // To be called with every change of a member.
  void note(const Member& member);
  // To be called periodically.
  void mark_lost(MemberDirectory& directory);
  bool empty() const { return absent_.empty(); }
  std::optional<Instant> dead_since(const NodeId& member) const;

  // Members that died before a node started must become lost there when they do elsewhere, so that all nodes agree on
  // the placement of data. So the node merges the list of another one.
  net::ListAbsentMembersResponse list() const;
  void merge(const net::ListAbsentMembersResponse& reported);

 private:
  struct Absence {
    Instant since;  // not reset by brief returns
    Instant dead_since;
    std::optional<Instant> back_since;
  };

  const Clock& clock_;
  const Duration lost_after_;
  std::map<NodeId, Absence> absent_;
};

}  // namespace vnetfs::dht

// Which two members check a member. Nodes with equal directories come to the same result.
#pragma once

#include <map>
#include <set>

#include "dht/members/member_directory.h"

namespace vnetfs::node {

struct CheckDuties {
  std::map<NodeId, NodeId> observed;  // by this node, each with its other observer
  std::set<NodeId> peers;             // all of these, and the observers of this node
};

// The observers of a member are the next ones by id that work, on two other machines if there are so many, and always
// on two other disks. A cluster with fewer than three disks has none.
CheckDuties check_duties(const dht::MemberDirectory& directory, const NodeId& self);

}  // namespace vnetfs::node

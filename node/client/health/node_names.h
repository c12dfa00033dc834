// The names and the order in which commands show nodes and machines.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "net/messages/members.h"

namespace vnetfs::node {

class NodeNames {
 public:
  explicit NodeNames(const std::vector<net::Member>& members);
  // Printable, and different for all members. A node that is no member is shown by its id.
  std::string operator()(const NodeId& id) const;
  // "node alpha/disk1 at 10.0.0.1:7400".
  std::string title(const net::Member& member) const {
    return "node " + (*this)(member.id) + " at " + member.address.to_string();
  }

 private:
  std::map<NodeId, std::string> names_;
};

// Printable. A node without a machine name is a machine of its own.
std::string machine_name(const NodeId& id, const net::NodeLocation& location);

// By zone, machine and disk, with disk2 before disk10. Like strcmp().
int compare_locations(const net::NodeLocation& a, const net::NodeLocation& b);

// The order of lists, for anything with a location and an address.
template <class Node>
bool listed_before(const Node& a, const Node& b) {
  const int order = compare_locations(a.location, b.location);
  return order != 0 ? order < 0 : a.address < b.address;
}

}  // namespace vnetfs::node

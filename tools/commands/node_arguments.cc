#include "tools/commands/node_arguments.h"

#include <algorithm>
#include <iterator>
#include <map>

#include "dht/members/member.h"

namespace vnetfs {

namespace {

constexpr std::size_t kIdDigitsMin = 4;

template <class Condition>
std::vector<net::Member> members_where(const std::vector<net::Member>& members, Condition holds) {
  std::vector<net::Member> found;
  std::ranges::copy_if(members, std::back_inserter(found), holds);
  return found;
}

Error ambiguous_node(const std::string& name, const std::vector<net::Member>& nodes) {
  std::string list;
  for (const net::Member& node : nodes)
    list += (list.empty() ? "" : ", ") + node.id.short_hex() + " (" + node.name() + ", " +
            std::string(dht::to_string(node.health)) + ")";
  return Error(Code::invalid_argument, name + " matches several nodes; use one of their ids: " + list);
}

// The nodes that divide alpha/disk2 are alpha/disk2, alpha/disk2.2 and so on.
Result<std::vector<net::Member>> members_of_disk(const std::vector<net::Member>& members, const std::string& disk,
                                                 Prefer prefer) {
  const auto first = members_where(members, [&](const net::Member& node) { return node.name() == disk; });
  std::map<std::string, std::vector<net::Member>> by_name;
  for (const net::Member& node : members) {
    auto shares = [&node](const net::Member& other) { return other.domains().disk == node.domains().disk; };
    if (node.name() == disk || (node.name().starts_with(disk + ".") && std::ranges::any_of(first, shares)))
      by_name[node.name()].push_back(node);
  }
  auto is_preferred = [prefer](const net::Member& node) {
    return (node.health == net::Health::dead) == (prefer == Prefer::dead);
  };
  // The two disks may be divided among different numbers of nodes.
  const bool replaced = first.size() > 1 && std::ranges::any_of(first, is_preferred);
  std::vector<net::Member> found;
  for (auto& [name, nodes] : by_name) {
    if (replaced) nodes = members_where(nodes, is_preferred);
    if (nodes.size() > 1) return ambiguous_node(name, nodes);
    found.insert(found.end(), nodes.begin(), nodes.end());
  }
  return found;
}

}  // namespace

Result<std::vector<net::Member>> members_named(const net::ListMembersResponse& members, const std::string& name,
                                               Prefer prefer) {
  auto found = members_where(members.members,
                             [&](const net::Member& node) { return !name.empty() && node.location.machine == name; });
  std::ranges::sort(found, {}, &net::Member::name);
  if (!found.empty()) return found;
  ASSIGN_OR_RETURN(found, members_of_disk(members.members, name, prefer));
  if (!found.empty()) return found;
  found = members_where(members.members, [&](const net::Member& node) {
    return node.address.to_string() == name || qualified_node_name(node.id, node.location) == name ||
           (name.size() >= kIdDigitsMin && node.id.hex().starts_with(name));
  });
  if (found.size() > 1) return ambiguous_node(name, found);
  if (!found.empty()) return found;
  return Error(Code::not_found, "no machine or node of the cluster has the name, id or address " + name +
                                    " (see 'vortex nodes'; an id needs at least 4 digits)");
}

Result<net::Member> member_named(const net::ListMembersResponse& members, const std::string& name) {
  ASSIGN_OR_RETURN(const std::vector<net::Member> found, members_named(members, name));
  if (found.size() > 1 && found.front().name() != name) return ambiguous_node(name, found);
  return found.front();
}

}  // namespace vnetfs

#include "node/client/health/node_names.h"

#include <cstring>

#include "base/readable_text.h"

namespace vnetfs::node {

NodeNames::NodeNames(const std::vector<net::Member>& members) {
  std::map<std::string, std::size_t> uses;
  for (const net::Member& member : members) ++uses[member.name()];
  for (const net::Member& member : members)
    names_[member.id] =
        printable(uses[member.name()] > 1 ? qualified_node_name(member.id, member.location) : member.name());
}

std::string NodeNames::operator()(const NodeId& id) const {
  const auto found = names_.find(id);
  return found == names_.end() ? id.short_hex() : found->second;
}

std::string machine_name(const NodeId& id, const net::NodeLocation& location) {
  return location.machine.empty() ? id.short_hex() : printable(location.machine);
}

int compare_locations(const net::NodeLocation& a, const net::NodeLocation& b) {
  for (auto part : {&net::NodeLocation::zone, &net::NodeLocation::machine, &net::NodeLocation::disk})
    if (const int order = ::strverscmp((a.*part).c_str(), (b.*part).c_str()); order != 0) return order;
  return 0;
}

}  // namespace vnetfs::node

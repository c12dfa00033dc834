// Finds the nodes that an argument of a command names.
#pragma once

#include <string>
#include <vector>

#include "net/messages/admin.h"

namespace vnetfs {

// Chooses between a dead and a running node with one name, as after a disk was replaced.
enum class Prefer { running, dead };

// The nodes of a machine or a disk, or the node with this name or address, or whose id starts with `name`.
Result<std::vector<net::Member>> members_named(const net::ListMembersResponse& members, const std::string& name,
                                               Prefer prefer = Prefer::running);
// Like members_named(), but the name must mean a single node. The name of a disk means its first node.
Result<net::Member> member_named(const net::ListMembersResponse& members, const std::string& name);

}  // namespace vnetfs

// Compares the target of a mirror with its source.
#pragma once

#include <map>

#include "node/client/remote/client_parts.h"

namespace vnetfs::sim {

// By relative path: all that a copy must preserve.
using MirroredTree = std::map<std::string, std::string>;

// `first_names`: by inode.
Task<Status> describe_tree(node::ClientParts& at, std::string top, std::string path, MirroredTree& tree,
                           std::map<Id, std::string>& first_names);
// `damaged` with the first difference.
Task<Status> compare_trees(node::ClientParts& source, std::string from, node::ClientParts& target, std::string to);

}  // namespace vnetfs::sim

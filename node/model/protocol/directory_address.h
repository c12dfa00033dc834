// Addresses of files whose paths are too long for a request, as they become when a directory above them is renamed.
#pragma once

#include <string>
#include <string_view>

#include "base/id.h"

namespace vnetfs::node {

// A path, or its part below a snapshot, may begin with these bytes and the hexadecimal id of a directory, instead of
// the path of that directory. No name contains a NUL. The access key must have its permission, and that to read, for
// "/".
inline constexpr std::string_view kDirectoryIdPrefix("/\0", 2);

// Another address of the directory with this address and id, in the same snapshot. It must not be the top of that.
std::string address_by_id(const std::string& directory, const Id& id);
// The address of a name in the directory with this address and id: the two joined, unless that is too long.
std::string address_below(const std::string& directory, const Id& id, const std::string& name);

}  // namespace vnetfs::node

// A condition for creating a file that has two possible names, as objects of S3 have: the other one is not in use.
#pragma once

#include <string_view>

namespace vnetfs::node {

// Among the attributes with which a file is stored; it is not kept. The value is a path from the directory of the file,
// which may begin with ".." components. If the file is new, and a regular file has that path at the moment of the
// commit, storing fails with `exists`. Symbolic links are not followed. A path that the caller may not write is
// ignored.
inline constexpr std::string_view kOtherNameAttribute = "vortex.other-name";

}  // namespace vnetfs::node

// The request of S3 that has stored an object, if its events have a name of their own.
#pragma once

#include <string_view>

namespace vnetfs::node {

inline constexpr std::string_view kOriginAttribute = "user.s3.origin", kCopyOrigin = "Copy", kPostOrigin = "Post";

}  // namespace vnetfs::node

// The names of directories and attributes of the S3 gateway (node/gateway/README.md) that nodes and mounts observe.
#pragma once

#include <string_view>

namespace vnetfs::node {

// In any directory: the objects that cannot have their natural path in it, and the noncurrent versions of its objects.
inline constexpr std::string_view kEscapedDirectory = ".vortex-keys", kVersionsDirectory = ".vortex-versions";

// In any directory: the parts of unfinished multipart uploads.
inline constexpr std::string_view kUploadsDirectory = ".vortex-uploads";
// Begins the name of a copy that is not complete yet. It gets no versions.
inline constexpr std::string_view kTemporaryCopyPrefix = ".vortex-copy-";
// Of a directory that exists only because keys name it.
inline constexpr std::string_view kImpliedAttribute = "user.s3.implied";
// Of such a directory that has been mounted, and therefore outlives its last object.
inline constexpr std::string_view kMountedAttribute = "system.vortex.mounted";

}  // namespace vnetfs::node

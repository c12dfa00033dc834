// The names of directories and attributes of the S3 gateway (node/gateway/README.md) that nodes and mounts observe.
#pragma once

#include <string_view>

namespace vnetfs::node {

// Any directory may have these two subdirectories: for the objects that cannot have their natural path in it, and for
// the noncurrent versions of its objects.
inline constexpr std::string_view kEscapedDirectory = ".vortex-keys", kVersionsDirectory = ".vortex-versions";

// Any directory may have this subdirectory for the parts of unfinished multipart uploads.
inline constexpr std::string_view kUploadsDirectory = ".vortex-uploads";
// Begins the name of a copy that is not complete yet. It gets no versions.
inline constexpr std::string_view kTemporaryCopyPrefix = ".vortex-copy-";
// Marks a directory that exists only because keys name it.
inline constexpr std::string_view kImpliedAttribute = "user.s3.implied";
// Marks an implied directory that has been mounted, and therefore outlives its last object.
inline constexpr std::string_view kMountedAttribute = "system.vortex.mounted";

}  // namespace vnetfs::node

// Translates local paths inside a mount to paths in the cluster.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace vnetfs::mount {

// An extended attribute of the root of a mount, which is not listed. Its value is location_text().
inline constexpr std::string_view kLocationXattr = "system.vortex.location";
std::string location_text(const std::string& cluster, const std::string& mounted);

struct MountedPath {
  std::string cluster;  // its id
  std::string path;
};
// Nothing if the path, which may be relative and need not exist, is not inside a mount.
std::optional<MountedPath> mounted_path(const std::string& local);

}  // namespace vnetfs::mount

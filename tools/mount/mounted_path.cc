#include "tools/mount/mounted_path.h"

#include <sys/xattr.h>

#include <filesystem>

#include "base/limits.h"

namespace vnetfs::mount {

std::string location_text(const std::string& cluster, const std::string& mounted) { return cluster + ":" + mounted; }

std::optional<MountedPath> mounted_path(const std::string& local) {
  std::error_code failure;
  std::filesystem::path path = std::filesystem::absolute(local, failure);
  if (!failure) path = std::filesystem::weakly_canonical(path, failure);
  if (failure) return std::nullopt;
  std::string value(2 * kPathMax, '\0'), below;
  for (;; path = path.parent_path()) {
    const ssize_t size = ::getxattr(path.c_str(), std::string(kLocationXattr).c_str(), value.data(), value.size());
    if (size > 0) {
      value.resize(static_cast<std::size_t>(size));
      break;
    }
    if (!path.has_relative_path()) return std::nullopt;
    if (path.has_filename()) below.insert(0, "/" + path.filename().string());
  }
  const std::size_t colon = value.find(':');
  if (colon == std::string::npos) return std::nullopt;
  return MountedPath{value.substr(0, colon), value.substr(colon + 1) + below};
}

}  // namespace vnetfs::mount

#include "tools/mount/cache_directory.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "base/real/system_error.h"

namespace vnetfs::mount {

namespace {

Error unsuitable_for_cache(const std::string& directory, const std::string& why) {
  return Error(Code::invalid_argument, "cannot use " + directory + " as the cache: " + why);
}

// Checks the names from the top, so that nothing is created where another user has control.
Status make_private_path(const std::filesystem::path& directory) {
  std::filesystem::path path;
  for (const std::filesystem::path& name : directory) {
    if (name.empty()) continue;
    path /= name;
    struct stat status;
    if (::lstat(path.c_str(), &status) != 0) {
      const bool exists = ::mkdir(path.c_str(), 0700) == 0 || errno == EEXIST;
      if (!exists) return file_error(errno, "create directory", path.native());
      if (::lstat(path.c_str(), &status) != 0) return file_error(errno, "open", path.native());
    }
    if (status.st_uid != 0 && status.st_uid != ::geteuid())
      return unsuitable_for_cache(directory, path.string() + " belongs to another user");
    if (S_ISLNK(status.st_mode)) continue;
    if (!S_ISDIR(status.st_mode)) return unsuitable_for_cache(directory, path.string() + " is not a directory");
    // In a directory like /tmp, others can add names, but not replace ours.
    const bool protects_next = (status.st_mode & S_ISVTX) != 0 && path != directory;
    if ((status.st_mode & (S_IWGRP | S_IWOTH)) != 0 && !protects_next)
      return unsuitable_for_cache(directory,
                                  "other users may write to " + path.string() + " (choose another, or use chmod go-w)");
  }
  return Status();
}

}  // namespace

Result<std::string> prepare_cache_directory(const std::string& directory, const std::string& mountpoint) {
  std::error_code failed;
  const std::filesystem::path given = std::filesystem::absolute(directory, failed);
  if (failed) return Error(Code::invalid_argument, "--cache-dir needs the path of a directory");
  if ((std::filesystem::weakly_canonical(given, failed).string() + "/").starts_with(mountpoint + "/"))
    return unsuitable_for_cache(given, "it is inside the mount point");
  RETURN_IF_ERROR(make_private_path(given));
  const std::filesystem::path resolved = std::filesystem::canonical(given, failed);
  if (failed) return file_error(failed.value(), "open", given.native());
  RETURN_IF_ERROR(make_private_path(resolved));
  if (::access(resolved.c_str(), R_OK | W_OK | X_OK) != 0 && errno == EACCES)
    return unsuitable_for_cache(given, "this user may not write to it");
  return resolved.string();
}

}  // namespace vnetfs::mount

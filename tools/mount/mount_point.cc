#include "tools/mount/mount_point.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <fstream>

namespace vnetfs::mount {

namespace {

constexpr int kReadAheadKib = 1024;
constexpr unsigned kStoredWithinSeconds = 5;

Error system_error(const std::string& what) { return Error(Code::failed, what + ": " + std::strerror(errno)); }

// Users other than root unmount through a helper program, which prints its own errors.
Status unmount_as_user(const std::string& directory, bool force) {
  const pid_t child = ::fork();
  if (child < 0) return system_error("cannot start fusermount3");
  if (child == 0) {
    ::execlp("fusermount3", "fusermount3", force ? "-uz" : "-u", directory.c_str(), nullptr);
    ::_exit(127);
  }
  int status = 0;
  ::waitpid(child, &status, 0);
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return Status();
  if (WIFEXITED(status) && WEXITSTATUS(status) == 127)
    return Error(Code::failed, "cannot unmount " + directory + ": fusermount3 is missing (package fuse3)");
  return Error(Code::failed, "cannot unmount " + directory);
}

}  // namespace

Result<std::string> prepare_mount_point(const std::string& directory) {
  if (::access("/dev/fuse", F_OK) != 0)
    return Error(Code::unsupported, "FUSE is not available: /dev/fuse does not exist (try 'modprobe fuse')");
  // Asks the process of an earlier mount even if the kernel has cached the attributes: the process may be gone.
  struct statx current{};
  const bool fails = ::statx(AT_FDCWD, directory.c_str(), AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, &current) != 0;
  if (fails && errno == ENOENT)
    return Error(Code::not_found, "cannot mount at " + directory + ": it does not exist ('mkdir -p' creates it)");
  if (fails && (errno == ENOTCONN || errno == ECONNABORTED)) RETURN_IF_ERROR(unmount(directory, true));
  char resolved[PATH_MAX];
  struct stat status{};
  if (::realpath(directory.c_str(), resolved) == nullptr || ::stat(resolved, &status) != 0)
    return system_error("cannot mount at " + directory);
  if (!S_ISDIR(status.st_mode)) return Error(Code::not_directory, "cannot mount at " + directory + ": not a directory");
  return std::string(resolved);
}

void raise_read_ahead(const std::string& directory) {
  // Without a request to the file system, which this thread serves.
  struct statx root{};
  if (::statx(AT_FDCWD, directory.c_str(), AT_STATX_DONT_SYNC, 0, &root) != 0) return;
  const std::string device = std::to_string(root.stx_dev_major) + ":" + std::to_string(root.stx_dev_minor);
  std::ofstream("/sys/class/bdi/" + device + "/read_ahead_kb") << kReadAheadKib;
}

// The work is done in another process, which a signal can end while it waits for a cluster that is away.
Status store_files(const std::string& directory) {
  const pid_t child = ::fork();
  if (child < 0) return system_error("cannot wait until the files of " + directory + " are stored");
  if (child == 0) {
    std::signal(SIGALRM, SIG_DFL);
    ::alarm(kStoredWithinSeconds);
    const int root = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
    ::_exit(root < 0 || ::fsync(root) == 0 ? 0 : errno);
  }
  int status = 0;
  ::waitpid(child, &status, 0);
  if (!WIFEXITED(status))
    return Error(Code::timed_out, "files of " + directory + " may not be stored yet; its process goes on trying");
  errno = WEXITSTATUS(status);
  if (errno == 0 || errno == ENOTCONN || errno == EINVAL) return Status();
  return system_error("not all files of " + directory + " could be stored");
}

Status unmount(const std::string& directory, bool force) {
  if (::geteuid() != 0) return unmount_as_user(directory, force);
  // Aborts the connection; fails if the file system is in use, which does not matter.
  if (force) (void)::umount2(directory.c_str(), MNT_FORCE | UMOUNT_NOFOLLOW);
  if (::umount2(directory.c_str(), (force ? MNT_DETACH : 0) | UMOUNT_NOFOLLOW) == 0) return Status();
  if (force && errno == EINVAL) return Status();  // the first call has unmounted it
  if (errno == EBUSY) return Error(Code::in_use, "cannot unmount " + directory + ": programs use it");
  if (errno == EINVAL) return Error(Code::not_found, "cannot unmount " + directory + ": nothing is mounted there");
  return system_error("cannot unmount " + directory);
}

}  // namespace vnetfs::mount

#include "tools/mount/connection_guard.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#ifndef FSOPEN_CLOEXEC
#include <linux/mount.h>
#endif

#include <cerrno>
#include <csignal>
#include <cstring>
#include <fstream>
#include <utility>

namespace vnetfs::mount {

namespace {

// A command that kills the mount by its name or its arguments must not find the child process.
constexpr std::string_view kGuardName = "fuse-guard";

int open_abort_file(const std::string& mountpoint) {
  // Without a request to the file system, which this thread serves.
  struct statx root{};
  if (::statx(AT_FDCWD, mountpoint.c_str(), AT_STATX_DONT_SYNC, 0, &root) != 0) return -1;
  const std::string name = std::to_string(root.stx_dev_minor) + "/abort";
  int file = ::open(("/sys/fs/fuse/connections/" + name).c_str(), O_WRONLY | O_CLOEXEC);
  if (file >= 0) return file;
  // Containers lack the control files. Root can mount them without a mount point. glibc has functions for that only
  // since 2.36.
  const auto context = static_cast<int>(::syscall(SYS_fsopen, "fusectl", FSOPEN_CLOEXEC));
  if (context < 0) return -1;
  const bool created = ::syscall(SYS_fsconfig, context, FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) == 0;
  const int directory = created ? static_cast<int>(::syscall(SYS_fsmount, context, FSMOUNT_CLOEXEC, 0)) : -1;
  ::close(context);
  if (directory < 0) return -1;
  file = ::openat(directory, name.c_str(), O_WRONLY | O_CLOEXEC);
  ::close(directory);
  return file;
}

// Runs in the child of a process with threads, so it allocates nothing.
[[noreturn]] void guard_connection(int control, pid_t parent, std::size_t argument_bytes) {
  sigset_t signals;
  ::sigfillset(&signals);
  ::sigprocmask(SIG_SETMASK, &signals, nullptr);
  ::prctl(PR_SET_PDEATHSIG, SIGRTMIN);
  ::setsid();
  (void)!::chdir("/");
  ::dup2(control, 0);
  ::closefrom(1);
  ::prctl(PR_SET_NAME, kGuardName.data());
  std::memset(program_invocation_name, 0, argument_bytes);
  if (argument_bytes > kGuardName.size()) kGuardName.copy(program_invocation_name, kGuardName.size());
  ::sigemptyset(&signals);
  ::sigaddset(&signals, SIGRTMIN);
  int received = 0;
  if (::getppid() == parent) ::sigwait(&signals, &received);
  ::_exit(::write(0, "1", 1) == 1 ? 0 : 1);
}

}  // namespace

Status ConnectionGuard::start(const std::string& mountpoint) {
  control_ = open_abort_file(mountpoint);
  if (control_ < 0) return Error(Code::unsupported, "/sys/fs/fuse/connections is not mounted");
  std::string arguments;
  std::getline(std::ifstream("/proc/self/cmdline"), arguments, '\n');
  const pid_t parent = ::getpid();
  child_ = ::fork();
  if (child_ == 0) guard_connection(control_, parent, arguments.size());
  if (child_ < 0) return Error(Code::failed, std::string("cannot start a process: ") + std::strerror(errno));
  return Status();
}

void ConnectionGuard::abort() {
  if (control_ < 0) return;
  (void)!::write(control_, "1", 1);
  ::close(std::exchange(control_, -1));
  if (child_ < 0) return;
  ::kill(child_, SIGKILL);
  ::waitpid(std::exchange(child_, -1), nullptr, 0);
}

}  // namespace vnetfs::mount

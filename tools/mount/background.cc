#include "tools/mount/background.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <iostream>
#include <utility>

#include "base/real/process_memory.h"

namespace vnetfs::mount {

Background::~Background() {
  if (pipe_ >= 0) ::close(pipe_);
}

Result<bool> Background::start() {
  int ends[2];
  std::cout.flush();
  std::cerr.flush();
  if (::pipe2(ends, O_CLOEXEC) != 0)
    return Error(Code::failed, std::string("cannot create a pipe: ") + std::strerror(errno));
  const pid_t child = ::fork();
  if (child < 0) return Error(Code::failed, std::string("cannot start a process: ") + std::strerror(errno));
  if (child == 0) {
    ::close(ends[0]);
    pipe_ = ends[1];
    return true;
  }
  ::close(ends[1]);
  char ready = 0;
  ssize_t got = 0;
  do {
    got = ::read(ends[0], &ready, 1);
  } while (got < 0 && errno == EINTR);
  ::close(ends[0]);
  if (got == 1) return false;
  int status = 0;
  ::waitpid(child, &status, 0);
  ::_exit(WIFEXITED(status) ? WEXITSTATUS(status) : 1);
}

void Background::ready() {
  if (pipe_ < 0) return;
  ::setsid();
  (void)::chdir("/");
  const int nothing = ::open("/dev/null", O_RDWR | O_CLOEXEC);
  for (int standard = 0; standard <= 2 && nothing >= 0; ++standard) ::dup2(nothing, standard);
  if (nothing >= 0) ::close(nothing);
  const char byte = 1;
  (void)!::write(pipe_, &byte, 1);
  ::close(std::exchange(pipe_, -1));
}

void end_on_hangup() {
  auto end = [](int) {
    // A second signal would end the process at once, and a shell sends one of its own.
    std::signal(SIGHUP, SIG_IGN);
    ::kill(::getpid(), SIGTERM);
  };
  if (std::signal(SIGHUP, end) == SIG_IGN) std::signal(SIGHUP, SIG_IGN);
}

void return_memory() {
  if (!mallctl) return;
  std::ptrdiff_t kept_ms = 5000;
  // The first setting applies to new arenas, and the second to all existing ones.
  for (const char* setting : {"arenas.dirty_decay_ms", "arena.4096.dirty_decay_ms"})
    mallctl(setting, nullptr, nullptr, &kept_ms, sizeof(kept_ms));
  // Otherwise, memory is returned only while more is allocated.
  bool also_when_idle = true;
  mallctl("background_thread", nullptr, nullptr, &also_when_idle, sizeof(also_when_idle));
}

}  // namespace vnetfs::mount

#include "tools/vortex-node/subprocess.h"

#include <linux/capability.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>

namespace vnetfs {

namespace {

void become_child(pid_t parent, std::vector<int> keep) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(1);
  ::setsid();  // Ctrl-C must arrive once, through the parent
  ::unsetenv("NOTIFY_SOCKET");
  std::ranges::sort(keep);
  int first = STDERR_FILENO + 1;
  for (int kept : keep)
    for (; first <= kept; ++first)
      if (first != kept) ::close(first);
  ::closefrom(first);
  ::signal(SIGHUP, SIG_IGN);
  sigset_t none;
  ::sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
}

}  // namespace

void ProcessChannel::send(Kind kind, const std::string& text) const {
  const std::string packet = static_cast<char>(kind) + text;
  (void)::send(descriptor, packet.data(), packet.size(), MSG_NOSIGNAL);
}

std::optional<ProcessChannel::Message> ProcessChannel::receive() const {
  const ssize_t size = ::recv(descriptor, nullptr, 0, MSG_PEEK | MSG_TRUNC);
  if (size <= 0) return std::nullopt;
  std::string packet(static_cast<std::size_t>(size), 0);
  if (::recv(descriptor, packet.data(), packet.size(), 0) != size) return std::nullopt;
  return Message{static_cast<Kind>(packet.front()), packet.substr(1)};
}

int ProcessChannel::fail(const Error& error) const {
  send(Kind::error, std::string(error.message()));
  return code_info(error.code()).exit_status;
}

Result<std::unique_ptr<Subprocess>> Subprocess::start(std::vector<int> keep,
                                                      const std::function<int(ProcessChannel)>& body) {
  auto failure = [](int why) {
    return Error(Code::failed, std::string("cannot start a process: ") + std::strerror(why));
  };
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0) return failure(errno);
  const pid_t parent = ::getpid(), pid = ::fork();
  const int why = errno;
  if (pid == 0) {
    keep.push_back(ends[1]);
    become_child(parent, std::move(keep));
    ::_exit(body(ProcessChannel{ends[1]}));
  }
  ::close(ends[1]);
  if (pid > 0) return std::unique_ptr<Subprocess>(new Subprocess(pid, ends[0]));
  ::close(ends[0]);
  return failure(why);
}

Subprocess::~Subprocess() {
  signal(SIGKILL);
  ::close(channel_.descriptor);
}

void Subprocess::signal(int number) const {
  if (!status_) ::kill(pid_, number);
}

std::optional<int> Subprocess::exit_status() {
  int status = 0;
  if (!status_ && ::waitpid(pid_, &status, WNOHANG) == pid_)
    status_ = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  return status_;
}

void drop_disk_capabilities() {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  __user_cap_data_struct sets[2]{};
  if (::geteuid() == 0 || ::syscall(SYS_capget, &header, sets) != 0) return;
  for (auto* set : {&sets[0].effective, &sets[0].permitted, &sets[0].inheritable})
    *set &= ~(1U << CAP_CHOWN | 1U << CAP_DAC_READ_SEARCH);
  ::syscall(SYS_capset, &header, sets);
}

}  // namespace vnetfs

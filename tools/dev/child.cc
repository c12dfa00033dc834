#include "tools/dev/child.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <thread>
#include <utility>

namespace vnetfs::dev {

namespace {

using SteadyClock = std::chrono::steady_clock;

Error failure(const std::string& what) { return Error(Code::failed, what + ": " + std::strerror(errno)); }

// The fields of /proc/PID/stat after the name, which ends at the last parenthesis.
std::vector<std::string> stat_fields(int pid) {
  std::ifstream file("/proc/" + std::to_string(pid) + "/stat");
  std::ostringstream text;
  text << file.rdbuf();
  std::string line = text.str();
  std::size_t name_end = line.rfind(')');
  std::vector<std::string> fields;
  if (name_end == std::string::npos) return fields;
  std::istringstream rest(line.substr(name_end + 1));
  for (std::string field; rest >> field;) fields.push_back(field);
  return fields;
}

// 0 if there is no such process, or only a zombie. Until its last thread has ended, a zombie has its locks and ports.
std::uint64_t start_of(int pid) {
  std::vector<std::string> fields = stat_fields(pid);
  constexpr std::size_t kState = 0, kThreads = 17, kStart = 19;  // fields 3, 20 and 22 of proc(5)
  if (fields.size() <= kStart) return 0;
  if ((fields[kState] == "Z" || fields[kState] == "X") && std::stoul(fields[kThreads]) <= 1) return 0;
  return std::stoull(fields[kStart]);
}

// The process and its children.
std::vector<Child> family_of(const Child& parent) {
  std::vector<Child> family = {parent};
  std::error_code error;
  for (std::filesystem::directory_iterator each("/proc", error), end; !error && each != end; each.increment(error)) {
    const int pid = std::atoi(each->path().filename().c_str());
    const std::vector<std::string> fields = stat_fields(pid);
    if (fields.size() > 1 && fields[1] == std::to_string(parent.pid)) family.push_back({pid, start_of(pid)});
  }
  return family;
}

class Pipe {
 public:
  Pipe() = default;
  Pipe(const Pipe&) = delete;
  ~Pipe() {
    close_end(0);
    close_end(1);
  }
  bool open() { return ::pipe2(ends_.data(), O_CLOEXEC) == 0; }
  int end(std::size_t which) const { return ends_[which]; }
  void close_end(std::size_t which) {
    if (ends_[which] >= 0) ::close(std::exchange(ends_[which], -1));
  }

 private:
  std::array<int, 2> ends_{-1, -1};
};

// Runs in the child: only async-signal-safe calls between fork and exec.
[[noreturn]] void execute_child(char* const* arguments, int out, int log) {
  ::setsid();
  int nothing = ::open("/dev/null", O_RDONLY);
  if (nothing >= 0) ::dup2(nothing, 0);
  ::dup2(out, 1);
  ::dup2(log, 2);
  ::execv(arguments[0], arguments);
  ::_exit(127);
}

std::string last_line(const std::string& path) {
  std::ifstream file(path);
  std::string last;
  for (std::string line; std::getline(file, line);)
    if (!line.empty()) last = line;
  return last;
}

// Reads up to the end of the first line, the end of the stream, or the timeout.
std::string read_line(int descriptor, Duration timeout) {
  std::string line;
  SteadyClock::time_point end = SteadyClock::now() + timeout;
  while (!line.contains('\n')) {
    auto left = std::chrono::duration_cast<milliseconds>(end - SteadyClock::now());
    if (left.count() <= 0) break;
    pollfd wanted{descriptor, POLLIN, 0};
    if (::poll(&wanted, 1, static_cast<int>(left.count())) <= 0) continue;
    std::array<char, 512> buffer;
    ssize_t got = ::read(descriptor, buffer.data(), buffer.size());
    if (got <= 0) break;
    line.append(buffer.data(), static_cast<std::size_t>(got));
  }
  return line;
}

}  // namespace

bool Child::alive() const { return started != 0 && start_of(pid) == started; }

Result<Started> start_child(const std::vector<std::string>& command, const std::string& log, Duration timeout) {
  Pipe pipe;
  if (!pipe.open()) return failure("cannot create a pipe");
  int log_descriptor = ::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
  if (log_descriptor < 0) return failure("cannot write " + log);
  std::vector<char*> arguments;
  for (const std::string& word : command) arguments.push_back(const_cast<char*>(word.c_str()));
  arguments.push_back(nullptr);
  pid_t pid = ::fork();
  if (pid == 0) execute_child(arguments.data(), pipe.end(1), log_descriptor);
  ::close(log_descriptor);
  if (pid < 0) return failure("cannot start a process");
  pipe.close_end(1);
  const Child child{.pid = pid, .started = start_of(pid)};
  std::string line = read_line(pipe.end(0), timeout);
  std::size_t end = line.find('\n');
  if (end != std::string::npos) return Started{child, line.substr(0, end)};
  RETURN_IF_ERROR(end_child(child, SIGKILL, seconds(10)));
  ::waitpid(pid, nullptr, 0);
  std::string why = last_line(log);
  return Error(Code::failed, "cannot start " + command[0] + (why.empty() ? "" : ": " + why));
}

Status end_child(const Child& child, int signal, Duration timeout) {
  if (!child.alive()) return Status();
  const std::vector<Child> family = family_of(child);
  if (::kill(child.pid, signal) != 0 && errno != ESRCH)
    return failure("cannot send a signal to process " + std::to_string(child.pid));
  SteadyClock::time_point end = SteadyClock::now() + timeout;
  while (std::ranges::any_of(family, &Child::alive)) {
    if (SteadyClock::now() > end)
      return Error(Code::timed_out, "process " + std::to_string(child.pid) + " did not exit in time");
    std::this_thread::sleep_for(milliseconds(5));
  }
  return Status();
}

Child child_with_file(const Child& parent, const std::string& file) {
  if (!parent.alive()) return Child();
  for (const Child& child : family_of(parent)) {
    std::error_code error, ignored;
    std::filesystem::directory_iterator each("/proc/" + std::to_string(child.pid) + "/fd", error), end;
    for (; !error && each != end; each.increment(error))
      if (std::filesystem::equivalent(each->path(), file, ignored)) return child;
  }
  return Child();
}

std::string program_directory() {
  std::error_code error;
  std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", error);
  return error ? std::string(".") : self.parent_path().string();
}

}  // namespace vnetfs::dev

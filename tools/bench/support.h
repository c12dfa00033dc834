// What the component benchmarks need from the system.
#pragma once

#include <sys/stat.h>
#include <unistd.h>

#include <cstring>
#include <ctime>
#include <filesystem>

#include "base/real/runner.h"

namespace vnetfs::bench {

inline constexpr const char* kMemoryDirectory = "/dev/shm";

// Closes a file or socket when it is destroyed.
class Descriptor {
 public:
  explicit Descriptor(int fd) : fd_(fd) {}
  ~Descriptor() {
    if (fd_ >= 0) ::close(fd_);
  }
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  int get() const { return fd_; }
  bool valid() const { return fd_ >= 0; }

 private:
  int fd_;
};

inline Error system_failure(const std::string& what) {
  return Error(errno == ENOSPC ? Code::no_space : Code::io_error, what + ": " + std::strerror(errno));
}

inline void remove_directory(const std::string& directory) {
  std::error_code ignored;
  std::filesystem::remove_all(directory, ignored);
}

// A temporary directory of this process, which is removed in the end.
struct Scratch {
  explicit Scratch(const std::string& parent) : path(parent + "/vortex-bench-" + std::to_string(::getpid())) {
    ::mkdir(path.c_str(), 0700);  // a failure shows when it is used
  }
  ~Scratch() { remove_directory(path); }
  const std::string path;
};

inline double cpu_seconds(clockid_t clock = CLOCK_PROCESS_CPUTIME_ID) {
  timespec now;
  ::clock_gettime(clock, &now);
  return double(now.tv_sec) + double(now.tv_nsec) / 1e9;
}

inline RealOptions quiet() {
  RealOptions options;
  options.log_level = LogLevel::error;
  return options;
}

// Runs the task to its end on the calling thread.
template <class T>
Result<T> run_task(Runner& runner, Task<Result<T>> task) {
  auto keep_result = [](Task<Result<T>> inner, Result<T>& into) -> Task<int> {
    into = co_await std::move(inner);
    co_return 0;
  };
  Result<T> result = Error(Code::internal, "no measurement was taken");
  runner.run_without_signals(keep_result(std::move(task), result));
  return result;
}

}  // namespace vnetfs::bench

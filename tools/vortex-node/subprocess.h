// A forked child that dies with its parent, and the private channel between them.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace vnetfs {

// One end of a socket pair. Never blocks; messages to a peer that does not read are lost.
struct ProcessChannel {
  enum class Kind : char { ready, error, result, token };
  struct Message {
    Kind kind;
    std::string text;
  };

  void send(Kind kind, const std::string& text) const;
  std::optional<Message> receive() const;
  // Sends the error, and returns the exit status for it.
  int fail(const Error& error) const;

  int descriptor = -1;  // not owned
};

class Subprocess {
 public:
  // The parent must have one thread. The child has the standard descriptors and those in `keep`, ignores SIGHUP, and
  // exits with the result of `body`.
  static Result<std::unique_ptr<Subprocess>> start(std::vector<int> keep,
                                                   const std::function<int(ProcessChannel)>& body);
  // Kills the child without waiting for it: it may hang in the kernel.
  ~Subprocess();
  Subprocess(const Subprocess&) = delete;
  Subprocess& operator=(const Subprocess&) = delete;

  int pid() const { return pid_; }
  const ProcessChannel& channel() const { return channel_; }
  void signal(int number) const;
  // Empty while it runs; 128 plus the number if a signal has ended it.
  std::optional<int> exit_status();

 private:
  Subprocess(int pid, int descriptor) : pid_(pid), channel_{descriptor} {}

  const int pid_;
  const ProcessChannel channel_;
  std::optional<int> status_;
};

// Gives up the capabilities that the service has for claiming disks. Does nothing for root.
void drop_disk_capabilities();

}  // namespace vnetfs

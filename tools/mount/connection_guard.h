// Aborts the connection to the kernel when the process of a mount ends.
//
// The kernel does that when the last thread closes /dev/fuse. But a thread that has the kernel drop pages cannot be
// killed while it waits for a page, and the page stays locked until a request is answered or the connection is aborted.
// So a child process waits until the main thread has ended, and aborts the connection through the FUSE control files.
#pragma once

#include <sys/types.h>

#include <string>

#include "base/result.h"

namespace vnetfs::mount {

class ConnectionGuard {
 public:
  ConnectionGuard() = default;
  ~ConnectionGuard() { abort(); }
  ConnectionGuard(const ConnectionGuard&) = delete;
  ConnectionGuard& operator=(const ConnectionGuard&) = delete;

  // Call it on the main thread, right after mounting.
  Status start(const std::string& mountpoint);
  // Ends all requests of the kernel with an error, and the child process.
  void abort();

 private:
  int control_ = -1;  // writing to it aborts the connection
  pid_t child_ = -1;
};

}  // namespace vnetfs::mount

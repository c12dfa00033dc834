// Continues a command in the background once it is ready.
#pragma once

#include "base/result.h"

namespace vnetfs::mount {

class Background {
 public:
  Background() = default;
  ~Background();
  Background(const Background&) = delete;
  Background& operator=(const Background&) = delete;

  // Returns twice: true in a new process, which goes on, and false in the calling one when the new process is ready.
  // If that fails, it reports the error itself, and the calling process exits with its status.
  Result<bool> start();
  // The calling process may go on. From now on, output is discarded.
  void ready();

 private:
  int pipe_ = -1;  // of the new process
};

// Returns unused memory to the system, unlike other commands, which end soon.
void return_memory();
// Has SIGHUP act like SIGTERM, unless it is ignored: the mount stores its files when its terminal is closed.
void end_on_hangup();

}  // namespace vnetfs::mount

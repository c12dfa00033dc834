// Decides when the requests of clients run. Higher modules implement this.
#pragma once

#include "net/handshaker.h"

namespace vnetfs::net {

class RequestScheduler {
 public:
  virtual ~RequestScheduler() = default;
  // Other requests run at once, as do those whose handlers are no coroutines.
  virtual bool concerns(const PeerInfo& client) const = 0;
  // Runs the handler in its turn. After an error it has not begun. `bytes`: the size of the request.
  virtual Task<Status> run(const PeerInfo& client, const MethodInfo& method, std::size_t bytes, Task<void> handler) = 0;
  virtual void responded(const PeerInfo& client, const MethodInfo& method, std::size_t bytes) = 0;
};

}  // namespace vnetfs::net

// Limits for what all HTTP clients together make the gateway hold in memory.
#pragma once

#include <map>
#include <memory>
#include <utility>

#include "base/env.h"
#include "base/semaphore.h"

namespace vnetfs::node {
struct ClientParts;
}

namespace vnetfs::gateway {

// Units of a limit, and of an access key's share of it. Released on destruction.
struct KeyPermit {
  std::shared_ptr<Semaphore> share;
  Permit of_share, of_all;
};

struct TransferLimits {
  explicit TransferLimits(Loop& loop);
  Semaphore uploads;       // bytes, for large objects, which are stored in chunks
  Semaphore downloads;     // large objects
  Semaphore compressions;  // responses; others are sent as they are
  Semaphore texts;         // bytes, for bodies that are read as a whole

  // Like acquire_place(), for one of the limits above. An access key gets half of it, so that a client that stalls its
  // transfers does not keep those of other keys waiting.
  Task<Result<std::unique_ptr<KeyPermit>>> acquire(node::ClientParts& client, Semaphore& places, std::size_t units);

 private:
  // Each access key has one client.
  std::map<std::pair<const node::ClientParts*, const Semaphore*>, std::weak_ptr<Semaphore>> shares_;
};

// Waits a moment. `busy` if there is still no place: a client does better to repeat its request than to wait behind
// transfers that may take hours.
Task<Result<Permit>> acquire_place(Env& env, Semaphore& places, std::size_t units);

}  // namespace vnetfs::gateway

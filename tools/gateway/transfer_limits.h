// Limits for what all HTTP clients together make the gateway hold in memory.
#pragma once

#include "base/env.h"
#include "base/semaphore.h"

namespace vnetfs::gateway {

struct TransferLimits {
  explicit TransferLimits(Loop& loop);
  Semaphore uploads;       // bytes, for large objects, which are stored in chunks
  Semaphore downloads;     // large objects
  Semaphore compressions;  // responses; others are sent as they are
  Semaphore texts;         // bytes, for bodies that are read as a whole
};

// Waits a moment. `busy` if there is still no place: a client does better to repeat its request than to wait behind
// transfers that may take hours.
Task<Result<Permit>> acquire_place(Env& env, Semaphore& places, std::size_t units);

}  // namespace vnetfs::gateway

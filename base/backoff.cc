#include "base/backoff.h"

namespace vnetfs {

Task<Status> Backoff::pause() {
  const Duration longest = std::exchange(pause_, std::min(2 * pause_, max_));
  const Duration jitter(env_.random().below(static_cast<std::uint64_t>(longest.count()) / 2 + 1));
  return sleep_for(env_, longest - jitter);
}

}  // namespace vnetfs

#include "base/backoff.h"

namespace vnetfs {

Task<Status> Backoff::pause(std::uint32_t retry_after_ms) {
  const auto half = static_cast<std::uint64_t>(pause_.count() / 2);
  const Duration drawn(half + env_.random().below(half + 1));
  pause_ = std::min(2 * pause_, max_);
  return sleep_until(env_, std::min(deadline_, env_.now() + std::max<Duration>(drawn, milliseconds(retry_after_ms))));
}

Task<Status> Backoff::wait(std::uint32_t retry_after_ms) {
  if (expired()) co_return Code::timed_out;
  co_return co_await pause(retry_after_ms);
}

}  // namespace vnetfs

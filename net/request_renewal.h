// For handlers that wait for a transfer of their own, which the caller cannot observe.
#pragma once

#include <functional>

#include "base/env.h"
#include "net/dispatcher.h"

namespace vnetfs::net {

// While it exists, the timeout of the request begins anew on both sides whenever `last_progress()` has advanced.
class RequestRenewal {
 public:
  RequestRenewal(Env& env, const RequestContext& context, std::function<Instant()> last_progress);
  ~RequestRenewal() { env_.clock().cancel(timer_); }
  RequestRenewal(const RequestRenewal&) = delete;
  RequestRenewal& operator=(const RequestRenewal&) = delete;

 private:
  void check_later();

  Env& env_;
  Channel* const channel_;
  const std::uint64_t request_;
  const Duration timeout_;
  const std::function<Instant()> last_progress_;
  TimerId timer_ = kNoTimer;
};

}  // namespace vnetfs::net

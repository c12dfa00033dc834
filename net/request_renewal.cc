#include "net/request_renewal.h"

#include "net/channel.h"

namespace vnetfs::net {

namespace {
constexpr Duration kRequestRenewedEvery = seconds(1);
}

RequestRenewal::RequestRenewal(Env& env, const RequestContext& context, std::function<Instant()> last_progress)
    : env_(env),
      channel_(context.channel),
      request_(context.request),
      timeout_(context.deadline - env.now()),
      last_progress_(std::move(last_progress)) {
  if (channel_ && last_progress_) check_later();
}

void RequestRenewal::check_later() {
  timer_ = env_.clock().call_at(env_.now() + kRequestRenewedEvery, [this, since = env_.now()] {
    if (last_progress_() > since) channel_->renew(request_, timeout_);
    check_later();
  });
}

}  // namespace vnetfs::net

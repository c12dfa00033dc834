#include "tools/vortex-node/gateways.h"

#include <unistd.h>

#include <algorithm>

#include "base/log.h"
#include "base/real/host.h"
#include "base/real/tcp.h"

namespace vnetfs {

// A gateway needs about as much time for a small request as its node, whose single loop is the limit beyond four.
std::size_t http_threads(std::size_t wanted, std::size_t nodes) {
  return wanted != 0 ? wanted : std::clamp<std::size_t>(usable_cores() / nodes / 2, 1, 4);
}

Gateways::Gateways(Env& env, node::Node& node, gateway::GatewayOptions options, std::size_t threads)
    : env_(env), node_(node), options_(std::move(options)) {
  options_.gateways *= threads;
  options_.threads = threads;
  if (threads == 1) return;
  options_.on_wrong_secret = [this](const gateway::Gateway& from, const gateway::GuessLimits::WrongSecret& wrong) {
    for (const auto& each : started_)
      if (each.get() != &from) each->count(wrong);
  };
}

Gateways::~Gateways() {
  if (listener_.socket >= 0) ::close(listener_.socket);
}

Task<Result<Address>> Gateways::start() {
  if (options_.threads > 1 && options_.real.listener == nullptr) {
    CO_ASSIGN_OR_RETURN(listener_.socket, open_listening_socket(env_.loop(), options_.listen));
    listener_.turns().processes = options_.threads;
    options_.real.listener = &listener_;
  }
  if (options_.threads > 1) env_.log().info("http", "starting", Field("threads", options_.threads));
  for (options_.thread = 0;; ++options_.thread) {
    auto next = std::make_unique<gateway::Gateway>(env_, node_, options_);
    auto address = co_await next->start();
    if (address.ok()) started_.push_back(std::move(next));
    if (!address.ok()) co_await stop();
    if (!address.ok() || started_.size() == options_.threads) co_return address;
  }
}

Status Gateways::reload_certificate() {
  for (const auto& each : started_) RETURN_IF_ERROR(each->reload_certificate());
  return Status();
}

// Together, so that none takes new connections while another one finishes its requests.
Task<void> Gateways::stop() {
  TaskGroup stopping(env_.loop());
  for (const auto& each : started_) stopping.spawn(each->stop());
  co_await stopping.join();
}

}  // namespace vnetfs

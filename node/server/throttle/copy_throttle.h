// Throttles background copies on one node while it serves clients: copies made on this node, and copies that other
// nodes read from it.
#pragma once

#include <optional>
#include <string>

#include "base/env.h"
#include "base/metrics.h"
#include "base/semaphore.h"
#include "net/dispatcher.h"
#include "node/server/throttle/client_metrics.h"
#include "node/server/throttle/copy_rate.h"

namespace vnetfs::node {

class CopyThrottle {
 public:
  explicit CopyThrottle(Env& env);
  ~CopyThrottle() { env_.clock().cancel(forget_); }
  CopyThrottle(const CopyThrottle&) = delete;
  CopyThrottle& operator=(const CopyThrottle&) = delete;

  // Measures the time of a client's request. Requests of members are not measured; `throttle` may be null.
  class ClientRequest {
   public:
    ClientRequest(CopyThrottle* throttle, RequestKind kind, const net::RequestContext& context)
        : throttle_(context.peer->role == net::Role::member ? nullptr : throttle), kind_(kind) {
      if (throttle_) begun_ = throttle_->env_.now();
    }
    ~ClientRequest() {
      if (throttle_) throttle_->served(kind_, begun_);
    }
    ClientRequest(const ClientRequest&) = delete;
    ClientRequest& operator=(const ClientRequest&) = delete;
    // Count content that the request has transferred.
    void received(std::size_t bytes) {
      if (throttle_) throttle_->clients_.received.add(bytes);
    }
    void sent(std::size_t bytes) {
      if (throttle_) throttle_->clients_.sent.add(bytes);
    }

   private:
    CopyThrottle* const throttle_;
    const RequestKind kind_;
    Instant begun_{};
  };

  // Exists while a background copy is transferred.
  class BackgroundCopy {
   public:
    explicit BackgroundCopy(CopyThrottle& throttle) : throttle_(throttle) {
      throttle.controller_.begin(throttle.env_.now());
    }
    ~BackgroundCopy() { throttle_.controller_.end(throttle_.env_.now()); }
    BackgroundCopy(const BackgroundCopy&) = delete;
    BackgroundCopy& operator=(const BackgroundCopy&) = delete;

   private:
    CopyThrottle& throttle_;
  };

  // Waits until this many bytes may be copied, first come, first served. Fails only with `cancelled`.
  Task<Status> admit(std::size_t bytes);
  // Accounts for bytes that were read without waiting; the next copy waits longer instead.
  void charge(std::size_t bytes);
  std::size_t waiting() const { return mutex_.waiting(); }
  // The current limit in bytes per second; nothing when there are no active clients.
  std::optional<double> rate() const { return controller_.rate(env_.now()); }
  // Describes the limit if copies were delayed lately; otherwise empty.
  std::string limit_reason() const;
  ClientMetrics& clients() { return clients_; }

 private:
  void served(RequestKind kind, Instant begun);
  // Updates `owed_` and returns the current rate; nothing when there is no limit.
  std::optional<double> update_debt();
  // How long the next copy has to wait; nothing when it may begin.
  std::optional<Duration> wait();
  void report_rate(double rate);

  Env& env_;
  CopyRateController controller_;
  Semaphore mutex_;           // held by the one copy that is waiting for the rate
  double owed_ = 0;           // bytes copied ahead of the current rate
  Instant debt_at_{};         // when `owed_` was updated
  double reported_rate_ = 0;  // the rate that delayed a copy lately; 0: none was delayed
  TimerId forget_ = kNoTimer;
  ClientMetrics clients_;
  Gauge& rate_gauge_;
  Gauge& latency_gauge_;
};

}  // namespace vnetfs::node

// Read leases as their holder sees them. Pure bookkeeping without clock or network.
#pragma once

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <set>
#include <vector>

#include "base/id.h"
#include "base/time.h"

namespace vnetfs::dht {

class HeldReadLeases {
 public:
  // A request for leases that is in flight. A lease that is recalled meanwhile is not taken from the response, which
  // may have been sent before the recall.
  class Request {
   public:
    explicit Request(HeldReadLeases& leases) : all_(leases.requests_), at_(all_.insert(all_.end(), this)) {}
    ~Request() { all_.erase(at_); }
    Request(const Request&) = delete;
    Request& operator=(const Request&) = delete;

   private:
    friend class HeldReadLeases;
    std::list<Request*>& all_;
    const std::list<Request*>::iterator at_;
    std::set<Id> recalled_;
  };

  // The response grants a lease, which ends at `until`: the time of the request plus the duration of the lease. A lease
  // that is extended before it ends is uninterrupted. False if the lease was ignored.
  bool take(const Request& request, const Id& key, Instant until, Instant now) {
    if (now >= until || request.recalled_.contains(key)) return false;
    Lease& lease = leases_[key];
    if (now >= lease.until) {
      lease.number = ++last_lease_;
      lease.used = now;
    }
    lease.until = std::max(lease.until, until);
    return true;
  }
  void recall(const Id& key) {
    leases_.erase(key);
    for (Request* request : requests_) request->recalled_.insert(key);
  }

  // Identifies the uninterrupted lease on this key; 0 if there is none. Notes that it is used.
  std::uint64_t held(const Id& key, Instant now) {
    auto at = leases_.find(key);
    if (at == leases_.end() || now >= at->second.until) return 0;
    at->second.used = now;
    return at->second.number;
  }
  // When the lease ends unless it is extended; long ago if there is none.
  Instant until(const Id& key) const {
    auto at = leases_.find(key);
    return at == leases_.end() ? Instant() : at->second.until;
  }

  // Removes leases that have ended, and returns those that were used since `since`.
  std::vector<Id> used_since(Instant since, Instant now) {
    std::erase_if(leases_, [now](const auto& held) { return now >= held.second.until; });
    std::vector<Id> used;
    for (const auto& [key, lease] : leases_)
      if (lease.used >= since) used.push_back(key);
    return used;
  }
  std::size_t size() const { return leases_.size(); }

 private:
  struct Lease {
    std::uint64_t number = 0;
    Instant until;
    Instant used;
  };
  std::map<Id, Lease> leases_;
  std::uint64_t last_lease_ = 0;
  std::list<Request*> requests_;
};

}  // namespace vnetfs::dht

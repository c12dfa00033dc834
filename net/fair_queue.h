// Keeps a tenant that sends too much from delaying others, without knowing how much the server can do.
//
// While others are active, a tenant may run half as many requests at once as the most modest of them wants to. It gets
// more as long as that does not make its own requests slower, since the server then has capacity to spare.
// It does not yield to one that the LoopScheduler makes pause, which knows tenants by the same names.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "base/env.h"

namespace vnetfs::net {

class FairQueue {
  class Party;

 public:
  static constexpr std::size_t kWindowMax = 256;
  // A request counts for this long at most: it may wait for a slow client, or for another request in this queue.
  static constexpr Duration kCountedMax = milliseconds(100);
  // A party competes for this long after its last request.
  static constexpr Duration kActiveFor = milliseconds(500);

  // Held while a request runs. It may outlive the queue.
  class Turn {
   public:
    Turn(std::shared_ptr<Party> party, std::uint64_t number) : party_(std::move(party)), number_(number) {}
    Turn(Turn&&) = default;
    ~Turn();

   private:
    std::shared_ptr<Party> party_;
    std::uint64_t number_;
  };

  explicit FairQueue(Env& env) : env_(env) {}

  // Clients of no tenant have an empty name. They never wait, and need to enter only while tenants are active.
  bool concerns(std::string_view tenant) const { return !tenant.empty() || env_.now() < tenants_active_until_; }
  // Waits behind the earlier requests of the user. The users of a tenant take turns. Fails only with `cancelled`.
  Task<Result<Turn>> enter(std::string tenant, std::string user = std::string());

 private:
  void compare_parties();

  Env& env_;
  std::map<std::string, std::shared_ptr<Party>> parties_;  // those that are active, or have requests
  Instant tenants_active_until_ = Instant::min(), compare_at_ = Instant::min();
};

}  // namespace vnetfs::net

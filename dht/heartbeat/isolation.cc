#include "dht/heartbeat/isolation.h"

#include <utility>

namespace vnetfs::dht {

namespace {
// For this long after a member's return its reports about others are doubted; by then they have been refuted.
constexpr Duration kDoubtReturnedFor = seconds(10);
}  // namespace

void Isolation::contacted(const NodeId& other, Instant now) {
  const bool local = directory_.are_siblings(self_, other);
  if (!local) reached_at_ = now;
  for (const NodeId& id : std::exchange(unreachable_, {})) {
    if (local && !directory_.are_siblings(self_, id)) {
      unreachable_.push_back(id);
    } else {
      directory_.set_unreachable(id, false);
    }
  }
}

bool Isolation::suspected(const MemberMonitor& silent) const {
  if (reached_at_ > silent.probed_at()) return false;
  return silent.unanswered() || (!silent.was_probed() && !unreachable_.empty());
}

void Isolation::mark_unreachable(const NodeId& id) {
  unreachable_.push_back(id);
  directory_.set_unreachable(id, true);
}

bool Isolation::was_isolated(const NodeId& id, Instant now) const {
  if (directory_.knows(id) && directory_.health(id) == Health::dead) return true;
  auto returned = returned_.find(id);
  return returned != returned_.end() && now < returned->second + kDoubtReturnedFor;
}

void Isolation::forget_old(Instant now) {
  std::erase_if(returned_, [now](const auto& item) { return now > item.second + kDoubtReturnedFor; });
}

}  // namespace vnetfs::dht

#include "node/managers/maintenance/events.h"

#include <algorithm>

#include "base/log.h"

namespace vnetfs::node {

void EventLog::add(std::string kind, std::string text) {
  if (text.size() > kEventTextMax) text.resize(kEventTextMax);
  env_.log().info("events", text, Field("kind", kind));
  if (events_.size() >= kEventsKept) events_.pop_front();
  events_.push_back({env_.clock().wall_now().time_since_epoch().count(), self_, std::move(kind), std::move(text)});
}

std::vector<net::EventReport> EventLog::latest(std::size_t max) const {
  std::size_t count = std::min(max, events_.size());
  return std::vector<net::EventReport>(events_.end() - static_cast<std::ptrdiff_t>(count), events_.end());
}

}  // namespace vnetfs::node

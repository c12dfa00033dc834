// Recent events on this node, for administrators. Kept in memory only.
#pragma once

#include <deque>
#include <string>

#include "base/env.h"
#include "net/messages/repair.h"
#include "net/messages/status.h"

namespace vnetfs::node {

inline constexpr std::size_t kEventsKept = 512;
inline constexpr std::size_t kEventTextMax = 400;

class EventLog {
 public:
  EventLog(Env& env, NodeId self) : env_(env), self_(self) {}
  // Keeps the event and writes it to the log.
  void add(std::string kind, std::string text);
  // The latest events, oldest first.
  std::vector<net::EventReport> latest(std::size_t max) const;

 private:
  Env& env_;
  const NodeId self_;
  std::deque<net::EventReport> events_;
};

}  // namespace vnetfs::node

// Measures what the time of a response does not tell: whether the process is starved, and whether its link is busy.
#pragma once

#include "base/env.h"
#include "net/messages/peer_checks.h"

namespace vnetfs::node {

class ResourceMeter {
 public:
  explicit ResourceMeter(Env& env) : env_(env) {}

  // To be called regularly.
  void update();
  // Leaves out the payload of a check, which has gone both ways. On a slow link, it would hide who is busy.
  void exclude_check(std::size_t bytes) { check_bytes_ += bytes; }
  // Between the last two measurements; zero where one of them has failed.
  const net::ResourceUse& latest() const { return latest_; }

 private:
  Env& env_;
  Instant measured_at_{};
  ProcessorTime processor_;
  MachineTraffic traffic_;
  std::uint64_t check_bytes_ = 0;  // since the last measurement
  net::ResourceUse latest_;
};

}  // namespace vnetfs::node

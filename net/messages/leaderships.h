// What heartbeats tell about Raft groups.
#pragma once

#include <cstdint>

#include "base/codec.h"

namespace vnetfs::net {

// The sender has advanced to this term in a Raft group.
struct GroupTerm {
  std::uint32_t group = 0;
  std::uint32_t group_epoch = 0;
  std::uint64_t term = 0;
  VORTEX_FIELDS(group, group_epoch, term)
};

struct LeadershipReport {
  std::uint64_t digest = 0;  // of the receiver's replicas that the sender leads, with their terms
  // The number of groups that the sender leads, or the greatest number if its disk is full.
  // One less than that: it has a broken link.
  std::uint32_t count = 0;
  VORTEX_FIELDS(digest, count)
};

}  // namespace vnetfs::net

// What nodes ask each other before they have a cluster. The row is in members.h.
#pragma once

#include <cstdint>

#include "base/codec.h"
#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// Asks a node in the list of peers for its cluster. Nodes without one respond, too.
struct AskPeerRequest : Empty {};
struct AskPeerResponse {
  NodeId id;
  ClusterId cluster;    // zero if it has none
  bool admits = false;  // new members may ask it to join
  Id list;              // digest of its list of peers
  // A random number that identifies an uninterrupted period in which the node has no cluster and is not about to get
  // one; 0 at all other times.
  std::uint64_t vacancy = 0;
  bool operator==(const AskPeerResponse&) const = default;
  VORTEX_FIELDS(id, cluster, admits, list, vacancy, kExtensions)
};

}  // namespace vnetfs::net

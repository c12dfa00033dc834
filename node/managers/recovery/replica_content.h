// Counts what a partition would contain if it were rebuilt from a replica.
#pragma once

#include <vector>

#include "dht/partition/partition.h"
#include "dht/raft/types.h"
#include "net/messages/recovery.h"

namespace vnetfs::node {

// `unapplied`: the commands in the replica's log that `state` does not include yet. They are applied to a copy.
net::ReplicaContent content_of(const dht::Partition& state, const std::vector<dht::raft::Entry>& unapplied);

}  // namespace vnetfs::node

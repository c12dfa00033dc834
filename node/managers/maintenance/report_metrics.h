// Publishes what `vortex status` shows about replication, space and members as metrics of this node.
#pragma once

#include "base/metrics.h"
#include "dht/cluster/membership.h"
#include "net/messages/repair.h"
#include "net/messages/status.h"
#include "node/server/disks/chunk_store.h"

namespace vnetfs::node {

// Chunks are counted by the leaders of their partitions, so the sum over all nodes is that of the cluster.
void publish_replication(Metrics& metrics, const net::MaintenanceReport& report);
// The minimum over all nodes is that of the cluster.
void publish_tolerance(Metrics& metrics, const net::ReplicationReport& report);
// `free_permille`: of the space that this node may use for chunks.
void publish_space(Metrics& metrics, const net::DiskReport& disks, const ChunkStore& chunks,
                   std::uint32_t free_permille);
// The members by their health, and the capacity of this node.
void publish_members(Metrics& metrics, dht::Membership& membership);

}  // namespace vnetfs::node

// Counts what depends on nodes in the partitions that this member leads: votes, and copies of chunks (message 199).
#pragma once

#include "dht/cluster/membership.h"
#include "dht/groups/host.h"
#include "net/dispatcher.h"
#include "net/messages/removal.h"
#include "node/managers/inventory/inventory.h"
#include "node/server/scan/led_records.h"
#include "node/server/scan/placement.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

// Members have this share of the remaining time to respond. An eviction asks them three times.
inline constexpr int kTimeoutShare = 3;

bool is_among(const std::vector<dht::Member>& nodes, const NodeId& id);

// Adds a record to `found`, if it is that of a chunk, or counts the directories with a policy.
void count_copies(const dht::PackedRecord& record, const net::CheckRemovalRequest& request, const Placement& placement,
                  net::CheckRemovalResponse& found);

class RemovalCheck {
 public:
  // The arguments must outlive it.
  RemovalCheck(Env& env, dht::Membership& membership, dht::groups::Host& host, const LedRecords& records,
               Placement& placement, FileService& files, Inventory& inventory)
      : env_(env),
        membership_(membership),
        host_(host),
        records_(records),
        placement_(placement),
        files_(files),
        inventory_(inventory) {}
  void serve(net::Dispatcher& dispatcher);

  // Reads the current records of all partitions that this member leads. Leaves out a partition whose leadership is lost
  // meanwhile.
  Task<Result<net::CheckRemovalResponse>> check(net::CheckRemovalRequest request, Instant deadline);

 private:
  void adopt(const dht::Member& told);
  Task<Status> confirm_copies(Instant deadline);
  Task<Status> raise_fences(std::vector<dht::PartitionNumber> partitions, Instant deadline);
  void count_votes(dht::PartitionNumber partition, const net::CheckRemovalRequest& request,
                   net::CheckRemovalResponse& found) const;
  // Whether too few of the nodes that should hold the partition are available without these.
  bool owners_need(dht::PartitionNumber partition, const net::CheckRemovalRequest& request) const;
  // Whether the leader is among the nodes, and a broken link would keep the other voters from electing a new one.
  bool followers_need(dht::PartitionNumber partition, const net::CheckRemovalRequest& request) const;
  Task<Status> check_partition(dht::PartitionNumber partition, const net::CheckRemovalRequest& request,
                               net::CheckRemovalResponse& all, Instant deadline);

  Env& env_;
  dht::Membership& membership_;
  dht::groups::Host& host_;
  const LedRecords& records_;
  Placement& placement_;
  FileService& files_;
  Inventory& inventory_;
};

// Adds the counts of `one` to `sum`.
void add(net::CheckRemovalResponse& sum, const net::CheckRemovalResponse& one);

}  // namespace vnetfs::node

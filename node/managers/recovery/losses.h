// Notes what a recovery has lost, and names it by path.
#pragma once

#include "dht/groups/recoveries.h"
#include "dht/partition/loss.h"
#include "node/model/schema/batch_plan.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

bool may_have_held(const dht::Hole& hole, const Id& partition_key, RecordKind kind);

// The losses of a partition are records in its bin.
class Losses {
 public:
  // The references must outlive it.
  Losses(dht::Records& records, const dht::groups::Recoveries& recoveries, std::uint32_t partitions);

  // Adds a loss to the plan. It counts for the partition with this key.
  void note(BatchPlan& plan, const Id& partition_key, const dht::Loss& loss) const;
  // The damaged blocks and lost changes. Nothing if the partition has no loss at all, or its check is complete.
  Task<Result<std::optional<std::vector<dht::Loss>>>> unchecked_ranges(std::uint32_t partition);
  Task<Result<net::ListLossesResponse>> list(net::ListLossesRequest request);
  // Names the file or directory of this record. Nothing if it has no path, or not any more.
  Task<Result<std::optional<net::RecoveryLoss>>> locate(dht::Key key, std::string what);

 private:
  std::uint32_t partition_of(const Id& partition_key) const;
  Task<Result<dht::Page>> scan(std::uint32_t partition, ByteVector from);
  Task<Result<std::optional<dht::Record>>> get(dht::Key key);
  // `not_found` if the record has no path, or not any more. The root's is empty.
  Task<Result<std::string>> path_of(dht::Key key);
  Task<Result<std::string>> path_of_inode(Id id);

  dht::Records& records_;
  const dht::groups::Recoveries& recoveries_;
  const std::vector<Id> bins_;
};

}  // namespace vnetfs::node

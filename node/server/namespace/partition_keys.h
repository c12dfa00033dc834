// The bins: one partition key in each partition, for the records that a change writes beside its own without a
// transaction. They hold the trash, the journal, the events for the ledger and the index of settings.
#pragma once

#include <functional>
#include <vector>

#include "node/model/schema/trash.h"

namespace vnetfs::node {

class PartitionKeys {
 public:
  // `partitions` returns their number, or 0 while it is not known. If it is empty, there are no bins.
  explicit PartitionKeys(std::function<std::uint32_t()> partitions) : partitions_(std::move(partitions)) {}

  // The bins, indexed by partition.
  const std::vector<Id>& bins() {
    if (bins_.empty() && partitions_) bins_ = trash_bins(partitions_());
    return bins_;
  }
  // Whether the keys are known to be in the same partition.
  bool are_near(const Id& one, const Id& other) { return !bins().empty() && bin_near(one) == bin_near(other); }
  // These two require that there are bins.
  const Id& bin_near(const Id& partition_key) {
    const std::vector<Id>& all = bins();
    return all[dht::partition_of(partition_key, static_cast<std::uint32_t>(all.size()))];
  }
  dht::Key settings_key(const Id& directory) {
    return key_of(bin_near(directory), RecordKind::settings, directory.bytes);
  }

 private:
  const std::function<std::uint32_t()> partitions_;
  std::vector<Id> bins_;
};

}  // namespace vnetfs::node

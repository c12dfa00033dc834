// Reads what is intact of the checkpoint of a partition.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "dht/partition/partition.h"
#include "tools/salvage/sources.h"

namespace vnetfs::salvage {

// The keys between two keys, without these.
struct KeyRange {
  std::optional<dht::Key> after, before;  // none: no limit
};
std::vector<KeyRange> intersection(const std::vector<KeyRange>& a, const std::vector<KeyRange>& b);

struct CheckpointRemains {
  explicit CheckpointRemains(dht::PartitionNumber number) : state(number) {}
  dht::Partition state;
  bool has_tables = true;      // sessions and transactions
  std::vector<KeyRange> lost;  // the records in these ranges are unknown

  bool intact() const { return has_tables && lost.empty(); }
};

// Blocks. Fails only with `unsupported_version`.
Result<CheckpointRemains> read_checkpoint(const std::string& path, dht::PartitionNumber number, DamageList& damage);

}  // namespace vnetfs::salvage

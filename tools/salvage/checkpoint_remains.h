// Reads what is intact of the checkpoint of a partition and of its tables.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "dht/partition/partition.h"
#include "tools/salvage/scratch_records.h"
#include "tools/salvage/sources.h"

namespace vnetfs::salvage {

// The keys between two keys, without these, in the order in which replicas store them.
struct KeyRange {
  std::optional<dht::Key> after, before;  // none: no limit

  bool contains(const dht::KeyView& key) const {
    return (!after || compare(key, *after) > 0) && (!before || compare(key, *before) < 0);
  }
};

struct CheckpointRemains {
  CheckpointRemains(dht::PartitionNumber number, ScratchSpace& scratch) : state(number), records(scratch) {}
  dht::Partition state;        // without records
  ScratchRecords records;      // large values stay in their files
  bool has_head = true;        // sessions and transactions
  std::vector<KeyRange> lost;  // records in these ranges may be missing, outdated or deleted

  bool intact() const { return has_head && lost.empty(); }
};

// If the checkpoint itself is damaged, all tables in its directory are read. Blocks. Fails only with
// `unsupported_version`.
Result<CheckpointRemains> read_checkpoint(const std::string& path, dht::PartitionNumber number, ScratchSpace& scratch,
                                          DamageList& damage, const Cipher* cipher = nullptr);

}  // namespace vnetfs::salvage

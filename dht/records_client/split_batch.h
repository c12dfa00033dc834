// Divides a batch by the partitions of its keys.
#pragma once

#include <vector>

#include "dht/partition/command.h"
#include "dht/partition/key_space.h"
#include "dht/records.h"

namespace vnetfs::dht {

struct BatchPart {
  PartitionNumber partition = 0;
  Batch batch;
  // Index of each condition and write in the original batch.
  std::vector<std::uint32_t> conditions, writes;

  // The result of the original batch if a condition of this part has failed.
  Commit refusal(Outcome outcome) const {
    return {.failed = outcome.failed < conditions.size() ? conditions[outcome.failed] : 0,
            .found = std::move(outcome.found)};
  }
};

// Ordered by partition; empty for an empty batch.
std::vector<BatchPart> split(Batch batch, std::uint32_t partitions);

}  // namespace vnetfs::dht

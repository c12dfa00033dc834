// Compares the chunk records that this node leads with the stores of the tiers, in both directions.
#pragma once

#include "node/managers/tiering/tier_objects.h"
#include "node/server/scan/led_records.h"
#include "node/server/scan/placement.h"

namespace vnetfs::node {

// One pass.
class TierScrub {
 public:
  enum class Depth : std::uint8_t {
    lost,     // looks for the objects of chunks that count as lost
    regular,  // also reads the end of each object: a store may charge for each byte
    full,     // reads all of each object
    erasing,  // also erases the objects that no record names. If the records are outdated, newer files need them
  };
  struct Context {
    Env& env;
    TierRegistry& registry;
    TierObjects& objects;
    ChunkRecords& records;
    const LedRecords& led;
    Placement& placement;
    RepairPort& copies;
    std::function<std::uint32_t()> partitions;
    std::function<bool()> recovering;  // records may be missing
    std::function<void()> on_progress;
  };
  struct Counts {
    std::uint64_t objects = 0, damaged = 0;
    std::uint64_t orphans = 0;  // that are left
  };

  TierScrub(const Context& context, Depth depth) : at_(context), depth_(depth) {}
  // Goes on after a tier or partition has failed, and returns an error at the end.
  Task<Status> run();
  const Counts& counts() const { return counts_; }

 private:
  Task<Status> check_partition(dht::PartitionNumber partition);
  Task<Status> check_recorded(ChunkId chunk, TierObject object);
  Task<Status> search(ChunkId chunk);
  Task<Status> check_store(TierStore& store);
  Task<Status> check_listed(TierStore& store, ChunkId chunk, TierObject object);
  // Whether what the record names has just proven to yield the chunk.
  Task<Result<bool>> is_intact(ChunkId chunk, ChunkRecord record);
  Task<Status> tolerate(Task<Status> step);

  const Context& at_;
  const Depth depth_;
  Counts counts_;
  Status failure_;
};

}  // namespace vnetfs::node

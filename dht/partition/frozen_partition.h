// The state of a partition at one moment, for a checkpoint or for a snapshot to another replica.
#pragma once

#include <map>

#include "dht/partition/partition_machine.h"

namespace vnetfs::dht {

class FrozenPartition final : public groups::FrozenState {
 public:
  explicit FrozenPartition(PartitionMachine& machine);
  Task<Result<ByteVector>> next_piece() override;
  Task<Status> save(wal::CheckpointWriter& to) override;

 private:
  // The next records, all from one map. Writes to `out` if another map begins.
  std::vector<PackedRecordPtr> next_records(std::size_t bytes, ByteVector& out);
  Task<Status> save_records(wal::CheckpointWriter& to);
  // Moves large values to value files and returns their locations.
  Task<Status> place_values(const std::vector<PackedRecordPtr>& records, std::map<std::size_t, ValueLocation>& placed);
  Task<Status> write_values(const std::vector<PackedRecordPtr>& records, const std::vector<std::size_t>& which,
                            std::vector<ByteVector> moved, std::map<std::size_t, ValueLocation>& placed);

  PartitionMachine& machine_;
  Env& env_;
  std::vector<RecordMap> maps_;  // copies of Partition::all_records()
  ValueFiles::Held held_;
  ByteVector head_;  // tables and epochs, as far as they are not written yet
  std::size_t map_ = 0;
  Key next_;  // in maps_[map_]
  bool map_begun_ = true;
  bool all_records_ = false, all_ = false;
  std::uint64_t written_ = 0;
  std::map<std::uint32_t, std::uint64_t> live_;  // bytes of values by file, as referenced by the checkpoint
};

}  // namespace vnetfs::dht

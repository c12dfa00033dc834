// A segment on a raw device as a File. It grows by one write at a time, without gaps, and never shrinks.
#pragma once

#include <memory>

#include "wal/device/slot_table.h"

namespace vnetfs::wal::device {

class SegmentFile final : public File {
 public:
  SegmentFile(File& device, SlotTable& table, std::shared_ptr<StoredSegment> segment)
      : device_(device), table_(table), segment_(std::move(segment)) {}

  Task<Result<std::size_t>> read_at(std::uint64_t offset, MutableBytes into) override;
  Result<std::size_t> read_cached(std::uint64_t offset, MutableBytes into) override;
  // A failed write does not change the size.
  Task<Status> write_at(std::uint64_t offset, std::span<const ByteView> pieces) override;
  Task<Status> sync() override { return table_.commit(); }
  Task<Status> allocate(std::uint64_t, std::uint64_t) override { co_return Code::unsupported; }
  Task<Status> truncate(std::uint64_t size) override;
  Task<Result<std::uint64_t>> size() override { co_return segment_->size; }

 private:
  std::size_t readable(std::uint64_t offset, std::size_t wanted) const;

  File& device_;
  SlotTable& table_;
  const std::shared_ptr<StoredSegment> segment_;
};

}  // namespace vnetfs::wal::device

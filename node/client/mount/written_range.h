// Reads the bytes of a WriteBuffer that has a single range, without joining them first, and while more are appended.
#pragma once

#include "base/event.h"
#include "node/client/mount/write_buffer.h"
#include "node/client/transfer/stream.h"

namespace vnetfs::node {

class WrittenRange final : public ByteSource {
 public:
  // The changes must exist until finish() names others, or until abandon().
  WrittenRange(Loop& loop, const WriteBuffer& changes)
      : changes_(&changes), offset_(changes.pieces().begin()->first), next_(offset_), end_(offset_), changed_(loop) {}

  std::uint64_t offset() const { return offset_; }
  // The bytes before this offset of the file may have been read, and must not change.
  std::uint64_t end() const { return end_; }
  bool finished() const { return finished_; }

  // Lets read() go on up to this offset.
  void extend(std::uint64_t end);
  // Lets it read to the end of these changes, to which the bytes may have been moved.
  void finish(const WriteBuffer& changes);
  // Lets it fail.
  void abandon();

  Task<Result<Piece>> read(MutableBytes into) override;

 private:
  const WriteBuffer* changes_;
  const std::uint64_t offset_;
  std::uint64_t next_, end_;  // offset_ <= next_ <= end_
  bool finished_ = false;
  Event changed_;
};

}  // namespace vnetfs::node

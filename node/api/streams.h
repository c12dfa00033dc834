// Buffers between a client's event loop and a thread that reads or writes a stream.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "base/event.h"
#include "node/client/transfer/stream.h"
#include "node/model/schema/inode.h"

namespace vnetfs::node {

// A part of a file: bytes, or a hole of this length.
struct StreamSegment {
  Buffer bytes;
  std::uint64_t hole = 0;
};

// Buffers data that is fetched ahead of the reader, up to a limit.
class FetchAhead final : public ByteSink {
 public:
  explicit FetchAhead(Loop& loop) : changed_(loop) {}

  Task<Status> write(std::uint64_t offset, Buffer bytes) override;
  Task<Status> hole(std::uint64_t offset, std::uint64_t length) override;
  // The fetch has ended with this status.
  void end(Status status);
  // The reader is gone: further writes fail.
  void abandon();
  // Returns all buffered data, or waits for more. An empty result means the end.
  Task<Result<std::vector<StreamSegment>>> take();

 private:
  Task<Status> push(StreamSegment segment);

  Event changed_;
  std::vector<StreamSegment> ready_;
  std::size_t bytes_ = 0;  // in ready_
  std::optional<Status> ended_;
  bool abandoned_ = false;
};

// Buffers data that is written ahead of the store, up to a limit.
class WriteBehind final : public ByteSource {
 public:
  explicit WriteBehind(Loop& loop) : changed_(loop) {}

  Task<Result<Piece>> read(MutableBytes into) override;
  // Returns when there is room for more data, or with the store's error after it has failed.
  Task<Status> push(ByteVector bytes);
  // Marks the end of the data and waits for the store's result.
  Task<Result<Inode>> finish();
  // Makes the store fail.
  void abandon();
  void set_outcome(Result<Inode> outcome);

 private:
  Event changed_;
  std::deque<ByteVector> queue_;
  std::size_t at_ = 0;     // in the first of the queue
  std::size_t bytes_ = 0;  // in the queue
  bool ended_ = false, abandoned_ = false;
  std::optional<Result<Inode>> outcome_;
};

}  // namespace vnetfs::node

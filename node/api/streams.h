// Buffers between a client's event loop and a thread that reads or writes a stream.
#pragma once

#include <algorithm>
#include <deque>
#include <optional>
#include <vector>

#include "base/decrease.h"
#include "base/event.h"
#include "base/limits.h"
#include "node/client/transfer/stream.h"
#include "node/model/schema/inode.h"

namespace vnetfs::node {

inline constexpr std::size_t kAheadMax = 16 * kMiB;
inline constexpr std::size_t kAheadSegmentsMax = 1024;
inline constexpr std::size_t kBehindMax = 16 * kMiB;

// A part of a file: bytes, or a hole of this length.
struct StreamSegment {
  Buffer bytes;
  std::uint64_t hole = 0;
};

// Buffers data that is fetched ahead of the reader, up to a limit.
class FetchAhead final : public ByteSink {
 public:
  explicit FetchAhead(Loop& loop) : changed_(loop) {}

  Task<Status> write(std::uint64_t, Buffer bytes) override { return push({.bytes = std::move(bytes)}); }

  Task<Status> hole(std::uint64_t, std::uint64_t length) override { return push({.hole = length}); }

  // The fetch has ended with this status.
  void end(Status status) {
    ended_ = std::move(status);
    changed_.notify_all();
  }

  // The reader is gone: further writes fail.
  void abandon() {
    abandoned_ = true;
    changed_.notify_all();
  }

  // Returns all buffered data, or waits for more. An empty result means the end.
  Task<Result<std::vector<StreamSegment>>> take() {
    while (ready_.empty() && !ended_) CO_RETURN_IF_ERROR(co_await changed_.notified());
    if (ready_.empty() && !ended_->ok()) co_return ended_->error();
    bytes_ = 0;
    changed_.notify_all();
    co_return std::exchange(ready_, std::vector<StreamSegment>());
  }

 private:
  Task<Status> push(StreamSegment segment) {
    while ((bytes_ >= kAheadMax || ready_.size() >= kAheadSegmentsMax) && !abandoned_)
      CO_RETURN_IF_ERROR(co_await changed_.notified());
    if (abandoned_) co_return Code::cancelled;
    bytes_ += segment.bytes.size();
    ready_.push_back(std::move(segment));
    changed_.notify_all();
    co_return Status();
  }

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

  Task<Result<Piece>> read(MutableBytes into) override {
    while (queue_.empty() && !ended_ && !abandoned_) CO_RETURN_IF_ERROR(co_await changed_.notified());
    if (abandoned_) co_return Error(Code::cancelled, "the writer was destroyed before commit");
    Piece piece;
    while (!queue_.empty() && piece.bytes < into.size()) {
      const ByteVector& first = queue_.front();
      std::size_t part = std::min(into.size() - piece.bytes, first.size() - at_);
      std::copy_n(first.data() + at_, part, into.data() + piece.bytes);
      piece.bytes += part;
      at_ += part;
      decrease(bytes_, part);
      if (at_ < first.size()) break;
      queue_.pop_front();
      at_ = 0;
    }
    changed_.notify_all();
    co_return piece;
  }

  // Returns when there is space for more data, or with the store's error after it has failed.
  Task<Status> push(ByteVector bytes) {
    bytes_ += bytes.size();
    if (!bytes.empty()) queue_.push_back(std::move(bytes));
    changed_.notify_all();
    while (bytes_ > kBehindMax && !outcome_) CO_RETURN_IF_ERROR(co_await changed_.notified());
    // The store cannot have succeeded before the end of the data.
    if (outcome_ && !outcome_->ok()) co_return outcome_->error();
    co_return Status();
  }

  // Marks the end of the data and waits for the store's result.
  Task<Result<Inode>> finish() {
    ended_ = true;
    changed_.notify_all();
    while (!outcome_) CO_RETURN_IF_ERROR(co_await changed_.notified());
    co_return *outcome_;
  }

  // Makes the store fail.
  void abandon() {
    abandoned_ = true;
    changed_.notify_all();
  }

  void set_outcome(Result<Inode> outcome) {
    outcome_.emplace(std::move(outcome));
    changed_.notify_all();
  }

 private:
  Event changed_;
  std::deque<ByteVector> queue_;
  std::size_t at_ = 0;     // in the first of the queue
  std::size_t bytes_ = 0;  // in the queue
  bool ended_ = false, abandoned_ = false;
  std::optional<Result<Inode>> outcome_;
};

}  // namespace vnetfs::node

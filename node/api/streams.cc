#include "node/api/streams.h"

#include <algorithm>

#include "base/decrease.h"
#include "base/limits.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kAheadMax = 16 * kMiB;
constexpr std::size_t kSegmentsMax = 1024;
constexpr std::size_t kBehindMax = 16 * kMiB;
}  // namespace

Task<Status> FetchAhead::write(std::uint64_t, Buffer bytes) {
  StreamSegment segment;
  segment.bytes = std::move(bytes);
  co_return co_await push(std::move(segment));
}

Task<Status> FetchAhead::hole(std::uint64_t, std::uint64_t length) {
  StreamSegment segment;
  segment.hole = length;
  co_return co_await push(std::move(segment));
}

Task<Status> FetchAhead::push(StreamSegment segment) {
  while ((bytes_ >= kAheadMax || ready_.size() >= kSegmentsMax) && !abandoned_) {
    bool woken = co_await changed_.wait();
    if (!woken) co_return Code::cancelled;
  }
  if (abandoned_) co_return Code::cancelled;
  bytes_ += segment.bytes.size();
  ready_.push_back(std::move(segment));
  changed_.notify_all();
  co_return Status();
}

void FetchAhead::end(Status status) {
  ended_ = std::move(status);
  changed_.notify_all();
}

void FetchAhead::abandon() {
  abandoned_ = true;
  changed_.notify_all();
}

Task<Result<std::vector<StreamSegment>>> FetchAhead::take() {
  while (ready_.empty() && !ended_) {
    bool woken = co_await changed_.wait();
    if (!woken) co_return Code::cancelled;
  }
  if (ready_.empty() && !ended_->ok()) co_return ended_->error();
  bytes_ = 0;
  std::vector<StreamSegment> taken;
  taken.swap(ready_);
  changed_.notify_all();
  co_return taken;
}

Task<Result<Piece>> WriteBehind::read(MutableBytes into) {
  while (queue_.empty() && !ended_ && !abandoned_) {
    bool woken = co_await changed_.wait();
    if (!woken) co_return Code::cancelled;
  }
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

Task<Status> WriteBehind::push(ByteVector bytes) {
  bytes_ += bytes.size();
  if (!bytes.empty()) queue_.push_back(std::move(bytes));
  changed_.notify_all();
  while (bytes_ > kBehindMax && !outcome_) {
    bool woken = co_await changed_.wait();
    if (!woken) co_return Code::cancelled;
  }
  // The store cannot have succeeded before the end of the data.
  if (outcome_ && !outcome_->ok()) co_return outcome_->error();
  co_return Status();
}

Task<Result<Inode>> WriteBehind::finish() {
  ended_ = true;
  changed_.notify_all();
  while (!outcome_) {
    bool woken = co_await changed_.wait();
    if (!woken) co_return Code::cancelled;
  }
  co_return *outcome_;
}

void WriteBehind::abandon() {
  abandoned_ = true;
  changed_.notify_all();
}

void WriteBehind::set_outcome(Result<Inode> outcome) {
  outcome_.emplace(std::move(outcome));
  changed_.notify_all();
}

}  // namespace vnetfs::node

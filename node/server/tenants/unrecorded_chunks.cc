#include "node/server/tenants/unrecorded_chunks.h"

#include <algorithm>

#include "base/bounded_tasks.h"

namespace vnetfs::node {

namespace {
constexpr std::uint64_t kUnrecordedChargeMin = 4 * kKiB;
constexpr std::size_t kReviewedAtOnce = 16;
constexpr Duration kReviewTimeout = seconds(2), kReviewPauseMin = milliseconds(100), kReviewPauseMax = seconds(15);
// A put that its client has cancelled may still be written.
constexpr Duration kPutEndsWithin = seconds(5);
// Stores record their copies within a minute.
constexpr Duration kAbandonedAfter = std::chrono::minutes(2);
}  // namespace

std::uint64_t UnrecordedChunks::charge_for(std::uint64_t bytes) { return std::max(bytes, kUnrecordedChargeMin); }

void UnrecordedChunks::add(Kind kind, const ChunkId& chunk, std::uint64_t bytes) {
  Taken& taken = chunks_[{kind, chunk}];
  taken.bytes = std::max(taken.bytes, bytes);
  taken.at = taken.review_at = node_.env.now();
  charge({kind, chunk}, charge_for(taken.bytes));
}

void UnrecordedChunks::charge(const Key& key, std::uint64_t bytes) {
  bytes_[static_cast<int>(key.first)] += bytes - std::exchange(chunks_.at(key).charged, bytes);
  if (bytes == 0) chunks_.erase(key);
}

Task<Status> UnrecordedChunks::review_one(Key key, bool reclaim) {
  const ChunkId chunk = key.second;
  const Instant taken_at = chunks_.at(key).at;
  const auto found = co_await node_.records.get(chunk, kReviewTimeout);
  if (found.is(Code::cancelled)) co_return found.error();
  const ChunkRecord* record = found.ok() && *found ? &**found : nullptr;
  // A client can have a compressed form recorded, and send a larger one. But a copy that existed keeps its form.
  std::uint64_t length = chunks_.at(key).bytes;
  if (record && length > record->stored_size) {
    const auto held = co_await node_.store.stat(chunk);
    if (held.ok()) length = held->length;
  }
  Taken& taken = chunks_.at(key);
  if (taken.at != taken_at) co_return Status();
  const Duration age = node_.env.now() - taken.at;
  taken.review_at = node_.env.now() + std::clamp(age / 4, kReviewPauseMin, kReviewPauseMax);
  if (key.first == Kind::stripe) {
    if ((record && record->stored_at != 0) || age > node_.orphans_kept) charge(key, 0);
  } else if (!node_.store.has(chunk)) {
    if (age > kPutEndsWithin) charge(key, 0);
  } else if (record && holder_of(*record, node_.id)) {
    charge(key, length - std::min<std::uint64_t>(length, record->stored_size));
  } else if (reclaim && age > kAbandonedAfter) {
    node_.report_orphan(chunk);
  }
  co_return Status();
}

Task<void> UnrecordedChunks::review(bool reclaim) {
  if (std::exchange(reviewing_, true)) co_return;
  std::vector<Key> due;
  const Instant now = node_.env.now();
  for (const auto& [key, taken] : chunks_)
    if (taken.review_at <= now) due.push_back(key);
  BoundedTasks reads(node_.env.loop(), kReviewedAtOnce);
  for (const Key& key : due) co_await reads.start(review_one(key, reclaim));
  (void)(co_await reads.join()).ok();
  reviewing_ = false;
}

}  // namespace vnetfs::node

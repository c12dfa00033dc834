#include "node/managers/replication/chunk_queue.h"

#include <algorithm>

#include "base/deadline.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kQueuedChunksMax = 64 * 1024;
// Between these bounds, failed work waits as long as the newest chunk has been in the queue.
constexpr Duration kRequeueMin = seconds(2), kRequeueMax = std::chrono::minutes(10);
// It also waits this long for each failed chunk, so that many of them do not keep the node busy.
constexpr Duration kRequeuePerChunk = milliseconds(20);
}  // namespace

void ChunkQueue::add(const ChunkId& chunk) {
  failed_.erase(chunk);
  if (due_.size() + failed_.size() >= kQueuedChunksMax) return;
  due_.insert(chunk);
  last_added_ = env_.now();
  added_.notify_all();
}

Task<void> ChunkQueue::run(Work work) {
  Instant requeued = env_.now();
  for (Status status; !status.is(Code::cancelled);) {
    const Instant next = requeued + std::clamp<Duration>(requeued - last_added_, kRequeueMin, kRequeueMax) +
                         kRequeuePerChunk * std::ssize(failed_);
    if (!due_.empty()) {
      const ChunkId chunk = due_.extract(due_.begin()).value();
      CHECK_MSG(!failed_.contains(chunk), "a chunk is either due or waits for its retry");
      status = co_await work(chunk);
      if (!status.ok() && failed_.empty()) requeued = env_.now();
      if (!status.ok() && !due_.contains(chunk)) failed_.insert(chunk);
      status = co_await sleep_for(env_, Duration(0));
    } else if (failed_.empty()) {
      status = co_await added_.notified();
    } else if (env_.now() < next) {
      status = co_await with_deadline<void>(env_, next, added_.notified());
    } else {
      due_.swap(failed_);
    }
  }
}

}  // namespace vnetfs::node

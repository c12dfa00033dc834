#include "node/managers/replication/stripe_fetch.h"

#include <algorithm>

#include "base/join_or_cancel.h"
#include "base/pool.h"
#include "node/server/scan/spare.h"

namespace vnetfs::node {

namespace {
// A holder that hangs leaves time for others.
constexpr Duration kStripeTimeout = seconds(60), kShardTimeout = seconds(20);
constexpr Duration kBusyHolderDelay = milliseconds(200);
}  // namespace

Task<void> StripeFetch::read_one(bool distinct) {
  auto useful = [this, distinct](const Holder& holder) { return !distinct || (claimed_ & index_bit(holder)) == 0; };
  while (env_.now() < deadline_) {
    const auto next = std::ranges::find_if(untried_, useful);
    if (next == untried_.end()) co_return;
    const Holder holder = *next;
    untried_.erase(next);
    claimed_ |= index_bit(holder);
    const Duration timeout = std::min<Duration>(kShardTimeout, deadline_ - env_.now());
    auto shard = co_await read_(holder, timeout);
    if (shard.ok()) {
      shards_.push_back(std::move(*shard));
      sources_.push_back(holder);
      co_return;
    }
    claimed_ &= ~index_bit(holder);
    if (shard.is(Code::not_found) || shard.is(Code::damaged)) {
      missing_.push_back(holder.node);
    } else if (shard.is(Code::busy)) {
      untried_.push_back(holder);
      Status slept = co_await sleep_for(env_, kBusyHolderDelay);
      if (!slept.ok()) unanswered_ = slept;
    } else {
      unanswered_ = shard.error();
    }
    if (unanswered_.is(Code::cancelled)) co_return;
  }
}

Task<Result<Buffer>> StripeFetch::read_and_join(std::size_t count, bool distinct) {
  TaskGroup reading(env_.loop());
  for (std::size_t i = 0; i < count; ++i) reading.spawn(read_one(distinct));
  co_await join_or_cancel(reading);
  if (unanswered_.is(Code::cancelled)) co_return Code::cancelled;
  auto work = [chunk = chunk_, shards = shards_] { return chunker::join_shards(chunk, shards); };
  co_return co_await env_.pool().run(std::move(work));
}

Task<Result<Buffer>> StripeFetch::run() {
  deadline_ = env_.now() + kStripeTimeout;
  auto stored = co_await read_and_join(layout_.code.data, true);
  if (stored.is(Code::damaged) && !untried_.empty()) stored = co_await read_and_join(untried_.size(), false);
  if (!stored.ok() && !unanswered_.ok()) co_return unanswered_.error();
  if (!stored.ok() && !untried_.empty()) co_return Error(Code::busy, "the holders of the shards are busy");
  if (stored.ok() && chunker::layout_of(layout_.code, *stored) != layout_)
    co_return Error(Code::damaged, "the shards yield another stored form than their headers name");
  co_return stored;
}

std::vector<NodeId> StripeFetch::lacking(const std::vector<Buffer>& right) const {
  CHECK_MSG(shards_.size() == sources_.size(), "a wrong shard would be blamed on another holder");
  std::vector<NodeId> nodes = missing_;
  for (std::size_t i = 0; i < shards_.size(); ++i)
    if (!equal(shards_[i].view(), right.at(static_cast<std::size_t>(shard_index(sources_[i].shard))).view()))
      nodes.push_back(sources_[i].node);
  return nodes;
}

std::uint64_t StripeFetch::bytes_read() const {
  std::uint64_t bytes = 0;
  for (const Buffer& shard : shards_) bytes += shard.size();
  return bytes;
}

}  // namespace vnetfs::node

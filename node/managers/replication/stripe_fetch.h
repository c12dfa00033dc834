// Restores a chunk from its shards for repair: reads k of them concurrently, and all if these do not yield the chunk.
#pragma once

#include <deque>
#include <functional>

#include "base/env.h"
#include "node/model/schema/chunk_record.h"

namespace vnetfs::node {

class StripeFetch {
 public:
  // Returns a whole shard with the right layout. `not_found` or `damaged` if the holder has none.
  using Read = std::function<Task<Result<Buffer>>(Holder, Duration timeout)>;

  // The shards are tried in their order.
  StripeFetch(Env& env, const ChunkId& chunk, const Stripe& stripe, Read read)
      : env_(env),
        chunk_(chunk),
        layout_(stripe.layout),
        read_(std::move(read)),
        untried_(stripe.shards.begin(), stripe.shards.end()) {}

  // Returns the stored form, verified against the id. Fails with `damaged` only if all holders have responded.
  Task<Result<Buffer>> run();
  // The holders whose shards were missing, or differ from the right ones.
  std::vector<NodeId> lacking(const std::vector<Buffer>& right) const;
  std::uint64_t bytes_read() const;

 private:
  // Reads one more shard if there is one; with `distinct`, of an index that no other task reads or has read.
  Task<void> read_one(bool distinct);
  Task<Result<Buffer>> read_and_join(std::size_t count, bool distinct);

  Env& env_;
  const ChunkId chunk_;
  const chunker::StripeLayout layout_;
  const Read read_;
  Instant deadline_{};
  std::deque<Holder> untried_;
  chunker::ShardSet claimed_ = 0;
  std::vector<Buffer> shards_;
  std::vector<Holder> sources_;  // of `shards_`
  std::vector<NodeId> missing_;
  Status unanswered_;  // the last failure that says nothing about a shard
};

}  // namespace vnetfs::node

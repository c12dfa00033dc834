// The receiving side of repair and rebalancing: makes copies and shards on this node, and verifies them.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/semaphore.h"
#include "base/task_group.h"
#include "base/token_bucket.h"
#include "net/dispatcher.h"
#include "net/messages/repair.h"
#include "node/client/remote/remote_holders.h"
#include "node/model/protocol/chunk_messages.h"
#include "node/model/schema/chunk_record.h"
#include "node/server/service/chunk_service.h"

namespace vnetfs::node {

class Copier {
 public:
  // The arguments must outlive it.
  Copier(Env& env, ChunkStore& store, ChunkService& service, ChunkHolders& holders);
  // Handles CopyChunk and VerifyChunk.
  void serve(net::Dispatcher& dispatcher);
  Task<void> stop() { return tasks_.stop(); }

  // Fails with `too_few_nodes` when no source has an intact copy, with `damaged` when the shards do not yield the
  // chunk, and with `busy` or `no_space`. A copy that has left the queue is finished even if its caller is
  // cancelled: on a slow link, connections and leaders change while its bytes are in transit.
  Task<Result<net::CopyResult>> copy(net::CopyChunkRequest request);
  // Implements RepairPort::prove() for the copy on this node.
  Task<Result<bool>> prove(ChunkId chunk, CopyNumber at_least, net::Fingerprint known);

  // Limits the rate at which this node receives copies. 0: no limit.
  void set_rate(double bytes_per_second);
  // Why copies to this node are slowed down. Empty if they are not.
  std::string limit_reason() const;
  // When a copy was last in progress. The start of the node counts, since it has usually missed some.
  Instant last_copying() const { return jobs_.empty() ? last_ended_ : env_.now(); }

  // Reads and verifies a whole chunk.
  std::function<Task<Result<Buffer>>(ChunkId, TierObject)> read_object;

 private:
  // Limits for endangered chunks, and the same again for all others. Copies that are written but not durable yet have a
  // limit of their own, so that network and processors stay busy while the disk syncs.
  static constexpr std::size_t kBytesInFlight = 32 * kMiB, kBytesNotDurable = 64 * kMiB;
  struct Lane {
    explicit Lane(Loop& loop)
        : queue(loop, kBytesInFlight), memory(loop, kBytesInFlight), not_durable(loop, kBytesNotDurable) {}
    Semaphore queue;   // bytes of waiting copies
    Semaphore memory;  // bytes of copies in memory
    Semaphore not_durable;
  };
  Task<Result<net::CopyResult>> serve_copy(net::RequestContext context, net::CopyChunkRequest request);
  struct Job;
  using JobPtr = std::shared_ptr<Job>;
  // `awaited` is set to the job that it waits for, once it has left the queue.
  Task<Result<net::CopyResult>> copy(net::CopyChunkRequest request, JobPtr& awaited);
  // A job for the same value, unless that is less urgent.
  JobPtr earlier_job(const net::CopyChunkRequest& request) const;
  Task<void> run(JobPtr job, Permit memory);
  Task<Status> make(Job& job, Permit memory);
  Lane& lane(bool urgent) { return urgent ? urgent_ : others_; }
  std::size_t queue_max(bool urgent) const;
  Task<Result<Permit>> enter(std::size_t size, bool urgent);
  struct VerifiedCopy {
    CopyNumber number;
    net::Fingerprint fingerprint;
  };
  Task<Result<VerifiedCopy>> check(ChunkId chunk, net::Fingerprint known);
  Task<Result<net::Fingerprint>> check_bytes(ChunkId chunk, std::uint32_t length, std::uint16_t form_bits,
                                             Buffer stored, net::Fingerprint known);
  Task<Result<Receipt>> take_over(Id value, net::Fingerprint& fingerprint);
  Task<Result<Receipt>> durable(Receipt staged);
  Task<Result<HeldBytes>> read(const net::CopyChunkRequest& request, Holder source, Duration timeout);
  Task<Result<Buffer>> read_shard(const net::CopyChunkRequest& request, Holder source, Duration timeout);
  Task<Result<HeldBytes>> fetch_from(const net::CopyChunkRequest& request, Holder source, Duration timeout,
                                     net::Fingerprint& fingerprint);
  // These return the requested value, from a source, the stripe, the tier or any of them, and fill in `copied` except
  // for the receipt.
  Task<Result<HeldBytes>> fetch(const net::CopyChunkRequest& request, net::CopyResult& copied);
  Task<Result<HeldBytes>> rebuild(const net::CopyChunkRequest& request, net::CopyResult& copied);
  Task<Result<HeldBytes>> recall(const net::CopyChunkRequest& request, net::CopyResult& copied);
  Task<Result<HeldBytes>> obtain(Job& job);
  Task<Result<Receipt>> keep(ChunkId chunk, HeldBytes held, bool urgent, Permit memory);

  Env& env_;
  ChunkStore& store_;
  ChunkService& service_;
  ChunkHolders& holders_;
  Lane urgent_, others_;
  // Held by the only normal copy that waits for clients and for the rate, so that endangered chunks and reads by other
  // nodes do not queue behind all normal copies.
  Semaphore admission_;
  std::vector<JobPtr> jobs_;
  Instant last_ended_ = env_.now();
  TokenBucket rate_;
  std::optional<Instant> full_;       // when a copy last failed for lack of space
  std::optional<Instant> held_back_;  // when the rate last delayed a copy
  TaskGroup tasks_;
};

}  // namespace vnetfs::node

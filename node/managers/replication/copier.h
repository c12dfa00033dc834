// The receiving side of repair and rebalancing: copies chunks to this node, and verifies its copies.
#pragma once

#include <optional>
#include <string>

#include "base/semaphore.h"
#include "base/token_bucket.h"
#include "net/dispatcher.h"
#include "net/messages/repair.h"
#include "node/client/remote/remote_holders.h"
#include "node/model/protocol/chunk_messages.h"
#include "node/model/schema/chunk_record.h"
#include "node/server/service/chunk_service.h"

namespace vnetfs::node {

struct CopierOptions {
  // Limits for endangered chunks, and the same again for all others. Copies that are written but not durable yet have a
  // limit of their own, so that network and processors stay busy while the disk syncs.
  std::size_t bytes_in_flight = 32 * kMiB;
  std::size_t bytes_not_durable = 64 * kMiB;
  // A copy that would wait longer than this at the current rate is refused as `busy`.
  Duration queue_wait_max = seconds(30);
  // How long to try the sources of a copy. A source that is serving clients may respond late.
  Duration source_timeout = seconds(60);

  CopierOptions() {}
};

struct CopierStats {
  std::uint64_t copies = 0, taken_over = 0, bytes = 0, bad_sources = 0, proven = 0, disproven = 0;
};

class Copier {
 public:
  // The arguments must outlive it.
  Copier(Env& env, ChunkStore& store, ChunkService& service, ChunkHolders& holders,
         CopierOptions options = CopierOptions());
  // Handles CopyChunk and VerifyChunk.
  void serve(net::Dispatcher& dispatcher);

  // Fails with `too_few_nodes` when no source has an intact copy, and with `busy` or `no_space`. `urgent`: does not
  // wait for clients, nor for copies that do.
  Task<Result<net::CopyResult>> copy(ChunkId chunk, std::uint32_t size, std::vector<NodeId> sources, bool urgent);
  // Returns whether this node has an intact copy with this number or a higher one. `known`: the fingerprint of another
  // copy, if there is one.
  Task<Result<bool>> prove(ChunkId chunk, CopyNumber at_least, net::Fingerprint known);

  // Limits the rate at which this node receives copies. 0: no limit.
  void set_rate(double bytes_per_second);
  // Why copies to this node are slowed down. Empty if they are not.
  std::string limit_reason() const;
  const CopierStats& stats() const { return stats_; }

 private:
  struct Lane {
    Lane(Loop& loop, const CopierOptions& options)
        : queue(loop, options.bytes_in_flight),
          memory(loop, options.bytes_in_flight),
          not_durable(loop, options.bytes_not_durable) {}
    Semaphore queue;   // bytes of waiting copies
    Semaphore memory;  // bytes of copies in memory
    Semaphore not_durable;
  };
  Lane& lane(bool urgent) { return urgent ? urgent_ : others_; }
  std::size_t queue_max(bool urgent) const;
  Task<Result<Permit>> enter(std::size_t size, bool urgent);
  Task<Status> keep_rate(std::size_t size);
  struct VerifiedCopy {
    CopyNumber number;
    net::Fingerprint fingerprint;
  };
  Task<Result<VerifiedCopy>> check(ChunkId chunk, net::Fingerprint known);
  Task<Result<net::Fingerprint>> check_bytes(ChunkId chunk, std::uint32_t length, std::uint16_t form_bits,
                                             Buffer stored, net::Fingerprint known);
  Task<Result<Receipt>> take_over(ChunkId chunk, net::Fingerprint& fingerprint);
  Task<Result<Receipt>> durable(Receipt staged);
  // Fetches an intact copy from one of the sources. `copied` receives the source, and the sources without an intact
  // copy.
  Task<Result<HeldBytes>> fetch(ChunkId chunk, std::vector<NodeId> sources, bool urgent, net::CopyResult& copied);
  Task<Result<HeldBytes>> fetch_from(NodeId source, ChunkId chunk, bool urgent, Duration timeout,
                                     net::Fingerprint& fingerprint);
  Task<Result<Receipt>> keep(ChunkId chunk, HeldBytes held, bool urgent, Permit memory);

  Env& env_;
  ChunkStore& store_;
  ChunkService& service_;
  ChunkHolders& holders_;
  const CopierOptions options_;
  Lane urgent_, others_;
  // Held by the only normal copy that waits for clients and for the rate, so that endangered chunks and reads by other
  // nodes do not queue behind all normal copies.
  Semaphore turn_;
  TokenBucket rate_;
  std::optional<Instant> full_;       // when a copy last failed for lack of space
  std::optional<Instant> held_back_;  // when the rate last delayed a copy
  CopierStats stats_;
};

}  // namespace vnetfs::node

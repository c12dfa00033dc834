#include "node/server/scan/replication_counts.h"

#include <algorithm>

namespace vnetfs::node {

void ReplicationCounts::add(const ReplicationCounts& other) {
  chunks += other.chunks;
  condemned += other.condemned;
  lost += other.lost;
  given_up += other.given_up;
  unavailable += other.unavailable;
  endangered += other.endangered;
  under += other.under;
  misplaced += other.misplaced;
  coded += other.coded;
  converting += other.converting;
  uncodable += other.uncodable;
  bytes_saved += other.bytes_saved;
  for (const net::TierCounts& tier : other.tiers) add_tiered(tier);
  bytes_to_encode += other.bytes_to_encode;
  below_policy += other.below_policy;
  copies_wanted = std::max(copies_wanted, other.copies_wanted);
  copies_required = std::max(copies_required, other.copies_required);
  bytes += other.bytes;
  bytes_condemned += other.bytes_condemned;
  unreadable += other.unreadable;
  tolerance.lower_to(other.tolerance);
  degraded.lower_to(other.degraded);
}

std::uint64_t bytes_saved(const ChunkRecord& record) {
  if (!record.stripe || !record.holders.empty()) return 0;
  const chunker::StripeLayout& layout = record.stripe->layout;
  std::uint64_t saved = std::uint64_t(record.stored_size) * record.replicas;
  for (int index = 0; index < layout.code.data + layout.code.parity; ++index)
    saved -= std::min<std::uint64_t>(saved, layout.shard_size(index));
  return saved;
}

}  // namespace vnetfs::node

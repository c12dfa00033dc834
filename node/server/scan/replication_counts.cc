#include "node/server/scan/replication_counts.h"

#include <algorithm>

#include "node/server/scan/assess_replication.h"

namespace vnetfs::node {

namespace {

void count_tolerance(const ChunkRecord& record, const ReplicationAssessment& need, bool coded,
                     ReplicationCounts& totals) {
  auto at_least_zero = [](int failures) { return static_cast<std::uint8_t>(std::max(failures, 0)); };
  net::FailureTolerance tolerance{at_least_zero(need.spare.disks), at_least_zero(need.spare.machines),
                                  at_least_zero(need.spare.zones)};
  totals.tolerance.lower_to(tolerance);
  // Shards share machines and zones by design, but must not depend on a single one.
  if (coded && need.whole_stripe && !need.endangered) {
    if (tolerance.zones == 0) totals.degraded.zones = 0;
    return;
  }
  const int possible = coded ? record.stripe->layout.code.parity : record.replicas - 1;
  for (std::uint8_t* failures : {&tolerance.disks, &tolerance.machines, &tolerance.zones})
    if (*failures >= possible) *failures = net::FailureTolerance::kUnlimited;
  totals.degraded.lower_to(tolerance);
}

}  // namespace

void count_chunk(const ChunkRecord& record, const ReplicationAssessment& need, ReplicationCounts& totals) {
  if (need.lost && record.given_up) {
    ++totals.given_up;
    return;
  }
  const bool coded = record.stripe && record.holders.empty();
  ++totals.chunks;
  totals.bytes += record.stored_size;
  totals.lost += need.lost ? 1 : 0;
  totals.unavailable += !need.lost && !need.in_tier && !need.spare.readable() ? 1 : 0;
  totals.endangered += need.endangered ? 1 : 0;
  totals.under += need.under() ? 1 : 0;
  totals.misplaced += need.misplaced ? 1 : 0;
  totals.below_policy += !record.stripe && !need.in_tier && !need.under() && need.good.size() < record.replicas ? 1 : 0;
  totals.copies_wanted = std::max<std::size_t>(totals.copies_wanted, record.replicas);
  totals.coded += coded ? 1 : 0;
  totals.converting += need.converting ? 1 : 0;
  totals.uncodable += need.uncodable ? 1 : 0;
  totals.bytes_saved += bytes_saved(record);
  if (!need.encode.empty()) totals.bytes_to_encode += record.bytes_stored();
  if (need.in_tier) totals.add_tiered({record.object->tier, 1, record.object->stored_size});
  if (!need.in_tier) count_tolerance(record, need, coded, totals);
}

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

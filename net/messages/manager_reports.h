// What the managers of a node report about chunks and their work (net/messages/status.h).
#pragma once

#include <algorithm>
#include "base/codec.h"
#include "base/id.h"

namespace vnetfs::net {

struct TierCounts {
  std::string tier;
  std::uint64_t chunks = 0, bytes = 0;
  VORTEX_FIELDS(tier, chunks, bytes, kExtensions)
};

struct ChunkCounts {
  std::uint64_t chunks = 0, condemned = 0, lost = 0, endangered = 0, under = 0, misplaced = 0, bytes = 0;
  std::uint64_t coded = 0;        // stored as shards alone
  std::uint64_t converting = 0;   // to be changed between copies, shards and a tier; possible now
  std::uint64_t uncodable = 0;    // keep their copies until there are enough available disks for their code
  std::uint64_t bytes_saved = 0;  // by coded chunks, against their number of copies
  std::vector<TierCounts> tiers;  // by name
  std::uint64_t given_up = 0;     // lost, but accepted by an administrator; in none of the other counts
  std::uint64_t unavailable = 0;  // not lost, but the nodes that run do not suffice to read them

  std::uint64_t bytes_tiered() const {
    std::uint64_t sum = 0;
    for (const TierCounts& one : tiers) sum += one.bytes;
    return sum;
  }
  void add_tiered(const TierCounts& more) {
    auto at = std::ranges::lower_bound(tiers, more.tier, {}, &TierCounts::tier);
    if (at == tiers.end() || at->tier != more.tier) at = tiers.insert(at, {more.tier});
    at->chunks += more.chunks;
    at->bytes += more.bytes;
  }
  VORTEX_FIELDS(chunks, condemned, lost, endangered, under, misplaced, bytes, coded, converting, uncodable, bytes_saved,
                kExtensions, tiers, given_up, unavailable)
};

struct WorkReport {
  bool active = false;
  bool paused = false;
  std::uint64_t done = 0, left = 0;  // chunks, since the manager was last idle
  std::uint64_t bytes_done = 0, bytes_left = 0;
  std::uint64_t rate_bytes = 0;  // bytes per second
  std::string waits;             // why work is waiting, if it is
  VORTEX_FIELDS(active, paused, done, left, bytes_done, bytes_left, rate_bytes, waits, kExtensions)
};

struct ScrubWork {
  bool active = false;
  std::uint64_t passes = 0, bytes = 0, values = 0, damaged = 0;  // of the current pass, or of the last one
  std::int64_t finished_ns = 0;                                  // wall time when the last pass ended; 0: none
  VORTEX_FIELDS(active, passes, bytes, values, damaged, finished_ns, kExtensions)
};

// The state of the partitions that a node leads, as seen by its managers.
struct MaintenanceReport {
  NodeId node;
  std::uint32_t partitions_led = 0;
  std::uint32_t partitions_seen = 0;  // partitions scanned since the membership last changed
  ChunkCounts counts;
  std::uint64_t under_peak = 0;
  WorkReport repair, rebalance, conversion;
  ScrubWork scrub;
  std::uint64_t ring = 0;                  // the digest of the ring by which the chunks were counted
  std::vector<std::string> failing_tiers;  // for this node
  bool recovery_unchecked = false;         // `counts` may lack chunks whose records were lost
  VORTEX_FIELDS(node, partitions_led, partitions_seen, counts, under_peak, repair, rebalance, conversion, scrub, ring,
                kExtensions, failing_tiers, recovery_unchecked)
};

struct EventReport {
  std::int64_t time_ns = 0;  // wall time
  NodeId node;
  std::string kind;
  std::string text;
  VORTEX_FIELDS(time_ns, node, kind, text, kExtensions)
};

// How many disks, or else machines, or else zones, may fail at the same time, whichever they are, while some data stays
// available. Without any data, there is no limit.
struct FailureTolerance {
  static constexpr std::uint8_t kUnlimited = 255;
  std::uint8_t disks = kUnlimited, machines = kUnlimited, zones = kUnlimited;
  // Adds more data.
  void lower_to(const FailureTolerance& other) {
    disks = std::min(disks, other.disks);
    machines = std::min(machines, other.machines);
    zones = std::min(zones, other.zones);
  }
  VORTEX_FIELDS(disks, machines, zones, kExtensions)
};

// What a node knows about a partition of which it has a replica, but no leader.
struct LeaderlessPartition {
  std::uint32_t id = 0;
  std::uint64_t term = 0, applied = 0;
  std::uint64_t age_s = 0;     // since the node last knew a leader; its state may be that old
  std::vector<NodeId> voters;  // a majority of them is needed
  std::uint64_t records = 0;
  bool counted = false;  // `counts` are valid
  ChunkCounts counts;
  VORTEX_FIELDS(id, term, applied, age_s, voters, records, counted, counts, kExtensions)
};

struct ReplicationReport {
  NodeId node;
  // Chunks with fewer copies than their policy asks for, because there are not enough nodes.
  std::uint64_t below_policy = 0;
  std::uint32_t copies_wanted = 0;  // the highest number of copies that a chunk should have
  std::uint64_t counted_ms = 0;     // age of the oldest count among the partitions that the node leads
  bool capacity_given = false;      // by an administrator; otherwise it is the size of the disk
  std::vector<LeaderlessPartition> leaderless;
  // In the partitions that the node leads:
  FailureTolerance metadata;         // each keeps a majority of its voters
  FailureTolerance chunks;           // each chunk keeps a copy
  FailureTolerance degraded;         // the same, of chunks that tolerate less than their own number of copies could
  std::uint64_t unreadable = 0;      // records that cannot be read
  std::vector<NodeId> cut_off;       // members that are alive, but that this node cannot reach
  std::uint8_t copies_required = 0;  // the highest min-replicas of a directory; 0 if not known
  VORTEX_FIELDS(node, below_policy, copies_wanted, counted_ms, capacity_given, leaderless, metadata, chunks, degraded,
                unreadable, kExtensions, cut_off, copies_required)
};

struct TrashTotals {
  std::uint64_t items = 0, bytes = 0;
  std::uint32_t kept_permille = 1000;  // of the time that policies ask for; less when space is scarce
  VORTEX_FIELDS(items, bytes, kept_permille, kExtensions)
};

}  // namespace vnetfs::net

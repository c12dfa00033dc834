// Scans a partition that this node leads: counts chunks, and finds work for the managers. It reads what has changed or
// has work pending, and little else.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "node/model/schema/keys.h"
#include "node/model/schema/upload.h"
#include "node/server/scan/assess_replication.h"
#include "node/server/scan/free_space.h"
#include "node/server/scan/led_records.h"
#include "node/server/scan/replication_counts.h"
#include "node/server/scan/sealed_snapshots.h"
#include "node/server/scan/version_history.h"

namespace vnetfs::node {

// How long records must be unchanged before the garbage collector processes them.
struct PartitionScanOptions {
  Instant now{};
  FileTime wall_now = 0;
  const VersionHistory* history = nullptr;          // of this partition; null if unknown
  Duration upload_silence = std::chrono::hours(1);  // open uploads, since they were last renewed
  Duration follow_up = seconds(30);                 // work after a commit, which the committing node does first
  Duration reclaim_grace = std::chrono::hours(1);   // chunks without references
  const FreeSpace* free_space = nullptr;            // may shorten reclaim_grace
  Duration operations_kept = std::chrono::minutes(15);
  // Committed uploads whose manifest has changed since, so that late references to them can still be confirmed.
  Duration unconfirmed_kept = std::chrono::hours(24);
  // Most temporary snapshots are gone before indexing them would be worth its cost.
  Duration temporary_unindexed = std::chrono::minutes(30);
  std::shared_ptr<const SealedSnapshots> snapshots;  // null: all references that epochs have keep their chunks
  bool reviews = true;                               // it also reads a little without a known reason

  PartitionScanOptions() {}
};

// The maximum number of findings of each kind in one scan.
inline constexpr std::size_t kFindingsMax = 4096;
inline constexpr std::size_t kFindingKinds = 14;

struct PendingReference {
  ChunkId chunk;
  UploadKey upload;
};
struct StaleUpload {
  UploadKey name;
  dht::Version version = 0;  // an open upload is aborted if it still has this version
  bool overdue = false;      // remove it even if some of its references cannot be found
};
struct UnreferencedChunk {
  ChunkId chunk;
  std::vector<RetainedReference> retained;  // all that epochs have
};
struct ReclaimableChunk {
  ChunkId chunk;
  FileTime unreferenced_since = 0;  // remove it if it is unreferenced since then; 0: only process its drops
  // The grace period was shortened: only the copies are erased. The record stays until the full period has passed,
  // since its drops reject late receipts.
  bool early = false;
  std::vector<RetainedReference> retained;  // all that epochs have, if it is to be removed
  std::optional<Id> unless_held;            // it is early only since it was overwritten in this file
};
// A directory has snapshots whose contents are unknown, or is in the snapshot index and has none any more.
struct OutdatedIndex {
  Id directory;
  bool with_temporary = false;
};
struct VersionedKey {
  dht::Key key;
  dht::Version version = 0;
};
// A record of an open file or of locks, and the client sessions to which they belong.
struct SessionProperty {
  dht::Key key;
  std::vector<Id> sessions;  // empty if the record is too large to be in memory
};

// What a scan has found for the garbage collector.
struct Garbage {
  std::vector<StaleUpload> uploads;  // committed, aborted, or not renewed
  std::vector<dht::Key> releases;
  std::vector<PendingReference> references;
  std::vector<UnreferencedChunk> unreferenced;  // and not marked for deletion yet
  std::vector<ChunkId> overreplicated;          // with other replicas, code or class than the references ask for
  std::vector<ReclaimableChunk> reclaimable;    // marked for deletion for long enough, or with drops
  std::vector<VersionedKey> operations;         // expired, also read holds and records of released locks
  std::vector<SessionProperty> session_properties;
  std::vector<OutdatedIndex> indexes;
  bool depends_on_snapshots = false;  // a newer list of the sealed snapshots may show more garbage

  bool empty() const {
    return uploads.empty() && releases.empty() && references.empty() && unreferenced.empty() &&
           overreplicated.empty() && reclaimable.empty() && operations.empty() && session_properties.empty() &&
           indexes.empty() && !depends_on_snapshots;
  }
};

// A task for the replication and rebalance managers, most urgent first.
enum class Urgency : std::uint8_t { endangered, missing, misplaced, conversion };
struct RepairTask {
  Urgency urgency = Urgency::misplaced;
  int spare = 0;  // disks that may still fail, if something is missing
  ChunkId chunk;
  std::uint64_t size = 0;  // bytes to be copied
  auto operator<=>(const RepairTask&) const = default;
};

struct ScanResult {
  Garbage garbage;
  ReplicationCounts counts;
  std::vector<RepairTask> needs;
  bool more = false;   // there were more findings than reported
  bool waits = false;  // the passing of time may bring further findings, other than expired operations
};

// What earlier scans of a partition have found. It holds only while this node leads the partition.
struct ScanCursor {
  static constexpr dht::Version kNothingWaits = UINT64_MAX;
  // The chunks whose ids begin with one byte.
  struct Slice {
    ReplicationCounts counts;
    std::int64_t records = 0;
    bool has_findings = false;
    // If only epochs refer to some of its chunks: the digest of the sealed snapshots with which it was read.
    std::optional<std::uint64_t> snapshots;
    dht::Version oldest_condemned = kNothingWaits;    // among those that wait for their grace period
    dht::Version oldest_overwritten = kNothingWaits;  // among these, with the shorter one
    FileTime next_transition = INT64_MAX;             // of a chunk to another class
  };
  // Limits what is read without a known reason: each scan adds to it, each record takes from it.
  using Credit = std::int64_t;

  // For each kind with more than kFindingsMax findings, the key from which the next scan reports them. So all of them
  // are reported in turn, even if some cannot be resolved.
  std::array<std::optional<dht::Key>, kFindingKinds> from;

  std::map<std::uint8_t, Slice> slices;    // those with records
  std::optional<std::uint64_t> placement;  // Placement::changes() for their counts
  dht::Version version = 0;                // they include all changes up to it
  std::uint8_t next_with_findings = 0, next_reviewed = 0;
  Credit review_credit = 0;

  // For the sections of sessions and of uploads: a version at which they were empty.
  std::array<dht::Version, 2> empty_at{};

  // The least versions that operation records, and those of the last batches of mounts, can have.
  dht::Version oldest_operation = 1, oldest_last_batch = 1;
  Credit operations_credit = 0;

  std::uint8_t copies_required = 0;
  dht::Version policies_read = 0;  // that number includes all changes up to it

  // The pass over directories and files, which only counts unreadable records.
  struct Names {
    std::optional<dht::Key> next;  // none between passes
    dht::Version begun = 0;
    std::uint64_t unreadable = 0, unreadable_before = 0;  // in this pass, and in the last complete one
    Credit credit = 0;
  } names;
};

// The counts are those of the whole partition. Updates `cursor`. Fails with `not_leader` if this node does not lead the
// partition until the end.
Task<Result<ScanResult>> scan_partition(Env& env, const LedRecords& records, dht::PartitionNumber partition,
                                        Placement& placement, PartitionScanOptions options, ScanCursor& cursor);

}  // namespace vnetfs::node

// Recovery of partitions that have lost their majority (docs/design/recovery.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "base/network.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// Partitions in one request, and recoveries in one request or response.
inline constexpr std::uint32_t kRecoveryPartitionsMax = 512;

enum class RecoveryStage : std::uint8_t {
  fenced,   // replicas of earlier epochs take no part any more
  rebuilt,  // the group of the new epoch exists
  checked,  // directories and references that depended on lost records are restored
};
constexpr RecoveryStage max_enum_value(RecoveryStage) { return RecoveryStage::checked; }

// The latest recovery of a partition. Of two such records, the one with the higher rank applies.
struct Recovery {
  std::uint32_t partition = 0;
  std::uint32_t epoch = 0;  // of the partition's group from now on
  RecoveryStage stage = RecoveryStage::fenced;
  std::int64_t time_ns = 0;
  std::string key;            // id of the administrator's access key
  NodeId node;                // where the group is rebuilt
  bool empty = false;         // no replica had survived
  std::uint64_t records = 0;  // of the survivor
  // Not 0 if the group has continued with an old disk, in the same epoch. It grows each time that happens.
  std::uint64_t rollback = 0;

  auto rank() const { return std::tuple(epoch, rollback, stage); }
  VORTEX_FIELDS(partition, epoch, stage, time_ns, key, node, empty, records, rollback)
};

// Returns the recoveries that the receiver knows, from a partition on; none if their digest is the caller's.
struct ListRecoveriesRequest {
  std::uint64_t digest = 0;
  std::uint32_t first = 0;
  VORTEX_FIELDS(digest, first)
};
struct ListRecoveriesResponse {
  bool current = false;  // the receiver has been in contact with the cluster, or has caught up since
  std::vector<Recovery> recoveries;
  std::uint32_t next = 0;  // where to continue; 0 if complete
  VORTEX_FIELDS(current, recoveries, next)
};

// What a replica contains if its whole log is applied.
struct ReplicaContent {
  std::uint64_t records = 0, files = 0, directories = 0, chunks = 0;
  std::uint64_t transactions = 0;  // unfinished ones
  VORTEX_FIELDS(records, files, directories, chunks, transactions)
};
struct SurveyedReplica {
  std::uint32_t partition = 0;
  NodeId node;
  std::uint64_t generation = 0;
  std::uint32_t epoch = 0;
  bool damaged = false;     // it takes no part. Its log counts without the lost entries, or not at all if outdated
  bool unreadable = false;  // a part of its tables
  bool leads = false;
  std::uint64_t log_term = 0, log_index = 0;   // of the last entry of the log
  ByteVector configuration;                    // the latest one
  std::optional<std::uint64_t> leaderless_ms;  // since it last knew a leader; none if not since its node started
  std::optional<ReplicaContent> content;       // only counted while it knows no leader
  VORTEX_FIELDS(partition, node, generation, epoch, damaged, unreadable, leads, log_term, log_index, configuration,
                leaderless_ms, content)
};
struct SurveyReplicasRequest {
  std::vector<std::uint32_t> partitions;
  VORTEX_FIELDS(partitions)
};
struct SurveyReplicasResponse {
  std::string waits_for;        // why the node does not take part in the cluster; empty if it does
  bool recovering = false;      // it is carrying out a recovery
  std::vector<NodeId> running;  // members that it does not consider dead, or only since a moment ago
  std::vector<SurveyedReplica> replicas;
  std::vector<Recovery> recoveries;
  VORTEX_FIELDS(waits_for, recovering, running, replicas, recoveries)
};

// Durable on return. `superseded` if one of them is at the stage `fenced`, and the receiver knows a rival or later one.
struct RecordRecoveriesRequest {
  std::vector<Recovery> recoveries;
  VORTEX_FIELDS(recoveries)
};

// Creates the group of the recovery's epoch, with the receiver as its only member.
struct RebuildPartitionRequest {
  Recovery recovery;
  std::uint64_t generation = 0;      // of the receiver's replica, whose data is used unless the recovery is `empty`
  std::vector<ByteVector> commands;  // applied before anything else
  std::vector<NodeId> others;        // with replicas, which may have what is damaged in this one
  Id home;                           // the partition key under which losses are noted
  VORTEX_FIELDS(recovery, generation, commands, others, home)
};

struct RestoredRecords {
  std::uint64_t references = 0;   // of files to chunks
  std::uint64_t lost_chunks = 0;  // among them, those of which no copy was found
  std::uint64_t directories = 0;  // lost directories and parts of directories that were created again, empty
  std::uint64_t names = 0;        // of directories and of the contents of small files
  std::uint64_t lost_files = 0;   // names that were removed because their files are lost
  std::uint64_t postponed = 0;    // manifest nodes that cannot be read now, but may return
  VORTEX_FIELDS(references, lost_chunks, directories, names, lost_files, postponed)
};
// For the leader: restores what some records of its partition depend on, from this key on.
struct RestoreRecordsRequest {
  std::uint32_t partition = 0;
  Id partition_key;
  ByteVector name;
  bool orphans = false;  // directories whose parents are still missing get new ones
  VORTEX_FIELDS(partition, partition_key, name, orphans)
};
struct RestoreRecordsResponse {
  RestoredRecords restored;
  bool more = false;
  Id next_partition_key;
  ByteVector next_name;
  VORTEX_FIELDS(restored, more, next_partition_key, next_name)
};

// A partition without a majority or without an intact replica, and what a recovery would make of it.
struct PartitionForecast {
  std::uint32_t partition = 0;
  std::vector<NodeId> missing_voters;     // as far as the survivors know them
  std::vector<SurveyedReplica> replicas;  // the best one first
  NodeId node;                            // where it would be rebuilt: from the first replica, unless `empty`
  bool empty = false;
  std::vector<std::string> holds;  // what the whole cluster keeps in it, such as "access keys"
  VORTEX_FIELDS(partition, missing_voters, replicas, node, empty, holds)
};
// A member that does not respond, or responds but does not take part.
struct AbsentNode {
  NodeId node;
  Address address;
  bool responds = false;
  // If it responds: why it waits. Otherwise: why it may still be running, which prevents recoveries; empty if nothing
  // suggests that.
  std::string why;
  VORTEX_FIELDS(node, address, responds, why)
};
// Covers up to kRecoveryPartitionsMax partitions.
struct ReportRecoveryRequest {
  std::uint32_t first = 0;
  VORTEX_FIELDS(first)
};
struct ReportRecoveryResponse {
  std::vector<PartitionForecast> partitions;
  std::vector<AbsentNode> absent;
  std::vector<Recovery> recoveries;
  std::uint32_t next = 0;  // where to continue; 0 if complete
  VORTEX_FIELDS(partitions, absent, recoveries, next)
};

// A partition, and the end of its best replica's log according to the forecast that the administrator has accepted.
struct AcceptedForecast {
  std::uint32_t partition = 0;
  std::uint64_t log_term = 0, log_index = 0;
  VORTEX_FIELDS(partition, log_term, log_index)
};
// Rebuilds these partitions, in ascending order, except for those that were recovered before and have a majority.
//   precondition_failed  one of them has a majority, may have one, or would lose more than accepted; nothing was
//   changed busy                 another recovery is in progress, or a node has appeared or vanished meanwhile
struct RecoverPartitionsRequest {
  std::vector<AcceptedForecast> partitions;
  VORTEX_FIELDS(partitions)
};
struct RecoverPartitionsResponse {
  std::vector<Recovery> rebuilt;
  VORTEX_FIELDS(rebuilt)
};

// What a recovery has lost, or may have lost.
struct RecoveryLoss {
  std::uint32_t partition = 0;
  std::string path;  // empty if it concerns no single file or directory
  std::string what;
  VORTEX_FIELDS(partition, path, what)
};
// The losses of all recoveries of a partition.
struct ListLossesRequest {
  std::uint32_t partition = 0;
  ByteVector from;
  VORTEX_FIELDS(partition, from)
};
struct ListLossesResponse {
  std::vector<RecoveryLoss> losses;
  ByteVector next;  // where to continue; empty if complete
  VORTEX_FIELDS(losses, next)
};

// Finds the files that need chunks of which no intact copy is known. Needs a leader in all partitions.
struct ReviewLostChunksRequest {
  bool give_up = false;  // these chunks do not count against the health any more
  VORTEX_FIELDS(give_up)
};
struct ReviewLostChunksResponse {
  std::uint64_t chunks = 0;
  std::uint64_t given_up = 0;      // of these, now or earlier
  std::uint64_t in_snapshots = 0;  // of these: only snapshots need them
  std::vector<RecoveryLoss> files;
  bool more = false;  // files than fit
  VORTEX_FIELDS(chunks, given_up, in_snapshots, files, more)
};

// Removes the references of files that do not exist, so that the space of their chunks returns. `precondition_failed`
// while a member is down or a recovery is not checked.
struct ReleaseLostFilesRequest : Empty {};
struct ReleaseLostFilesResponse {
  std::uint64_t references = 0;
  VORTEX_FIELDS(references)
};

// clang-format off
#define VORTEX_RECOVERY_MESSAGES(X) \
  X(203, ListRecoveries,    ListRecoveriesRequest,    ListRecoveriesResponse,    kFrameBodyMax, 0, 0, frame, true, member, control) \
  X(204, SurveyReplicas,    SurveyReplicasRequest,    SurveyReplicasResponse,    kFrameBodyMax, 0, 0, frame, true, member, normal) \
  X(205, RecordRecoveries,  RecordRecoveriesRequest,  Empty,  kFrameBodyMax, 0, 0, frame, true, member, normal) \
  X(206, RebuildPartition,  RebuildPartitionRequest,  Empty,  kFrameBodyMax, 0, 0, frame, true, member, normal) \
  X(207, RestoreRecords,    RestoreRecordsRequest,    RestoreRecordsResponse,    64 * kKiB,     0, 0, frame, true, member, normal) \
  X(208, ReportRecovery,    ReportRecoveryRequest,    ReportRecoveryResponse,    kFrameBodyMax, 0, 0, frame, true, admin, normal) \
  X(209, RecoverPartitions, RecoverPartitionsRequest, RecoverPartitionsResponse, kFrameBodyMax, 0, 0, frame, true, admin, normal) \
  X(210, ListLosses,        ListLossesRequest,        ListLossesResponse,        kFrameBodyMax, 0, 0, frame, true, admin, normal) \
  X(374, ReviewLostChunks,  ReviewLostChunksRequest,  ReviewLostChunksResponse,  kFrameBodyMax, 0, 0, frame, true, admin, normal) \
  X(375, ReleaseLostFiles,  ReleaseLostFilesRequest,  ReleaseLostFilesResponse,  4 * kKiB,      0, 0, frame, true, admin, normal)
// clang-format on
VORTEX_RECOVERY_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net

// The status of nodes, for administrators and for each other.
#pragma once

#include "net/messages/job_report.h"
#include "net/messages/levels.h"
#include "net/messages/manager_reports.h"
#include "net/messages/message_row.h"
#include "net/messages/mirror_report.h"
#include "net/messages/old_disks.h"
#include "net/messages/problem.h"

namespace vnetfs::net {

// The status of one node.
struct NodeReport {
  NodeId id;
  std::string version;
  std::uint64_t uptime_s = 0;
  std::uint64_t capacity = 0;  // for chunks, in bytes
  std::uint64_t used = 0;
  std::uint64_t disk_available = 0;  // for chunks: without what is kept for metadata and for deleting data
  std::uint64_t chunks = 0;
  std::uint64_t chunks_damaged = 0;
  std::uint32_t groups = 0;
  std::uint32_t leads = 0;
  std::uint64_t metadata_bytes = 0;  // memory used by metadata
  NodeLevels levels;
  VORTEX_FIELDS(id, version, uptime_s, capacity, used, disk_available, chunks, chunks_damaged, groups, leads,
                metadata_bytes, levels, kExtensions)
};

struct PartitionReplica {
  NodeId node;
  bool voter = false;
  VORTEX_FIELDS(node, voter)
};

struct PartitionReport {
  std::uint32_t id = 0;
  NodeId leader;
  std::uint64_t term = 0;
  std::vector<PartitionReplica> members;
  std::uint64_t applied = 0;
  std::uint64_t lag = 0;  // entries that the slowest member lags behind
  std::uint64_t records = 0;
  std::uint64_t bytes = 0;
  VORTEX_FIELDS(id, leader, term, members, applied, lag, records, bytes, kExtensions)
};

// Replicas with damaged or outdated data, which take no part in their groups until they are replaced.
struct DamagedReplicas {
  NodeId node;
  std::uint32_t count = 0;
  std::vector<std::uint32_t> groups;  // the first of them
  std::uint32_t stopped = 0;          // of `count`: intact, but stopped by something that the node cannot decode
  VORTEX_FIELDS(node, count, groups, stopped, kExtensions)
};

struct DiskFailure {
  NodeId node;
  std::string why;
  VORTEX_FIELDS(node, why)
};

// The resource usage of all metadata replicas on a node.
struct MetadataUsage {
  std::uint64_t bytes = 0;                   // of their tables, with small files
  std::uint64_t memory = 0, memory_max = 0;  // buffers and cache, and their budget
  std::uint64_t records = 0;
  std::uint32_t damaged = 0;    // replicas with a table that cannot be read
  std::uint32_t congested = 0;  // replicas whose checkpoints or merges do not keep up
  VORTEX_FIELDS(bytes, memory, memory_max, records, damaged, congested, kExtensions)
};

// What holds the chunks, or the metadata, of a node.
struct StorageReport {
  std::vector<std::string> devices;  // see DiskHardware
  std::uint64_t sync_us = 0;         // the usual time of a sync in the last minutes; 0: there were too few
  VORTEX_FIELDS(devices, sync_us, kExtensions)
};

struct DiskReport {
  NodeId node;
  std::uint64_t available = 0;        // on its disk; with a separate one for metadata, on the fuller one
  bool nearly_full = false;           // no files or data are added to the metadata
  bool full = false;                  // the reserve is in use
  std::uint64_t bytes_dead = 0;       // in the chunk store: erased, and not returned to the disk yet
  std::uint64_t bytes_condemned = 0;  // copies of deleted chunks that will be erased, according to the records led here
  std::vector<std::string> problems;  // found by the last start
  std::vector<DiskFailure> failures;  // of other nodes, as they announced before they ended
  MetadataUsage metadata;
  std::uint64_t host = 0;  // see DiskHardware
  StorageReport chunk_storage, metadata_storage;
  VORTEX_FIELDS(node, available, nearly_full, full, bytes_dead, bytes_condemned, problems, failures, metadata, host,
                chunk_storage, metadata_storage, kExtensions)
};

// One interval. The samples of several nodes are added, except for the times.
struct HistorySample {
  std::int64_t time_s = 0;    // wall time at which the interval begins
  std::uint32_t seconds = 0;  // how much of it was measured
  // During the interval.
  std::uint64_t bytes_received = 0, bytes_sent = 0;  // content, from and to clients
  std::uint64_t requests = 0, requests_us = 0;       // reads and writes of clients, and the sum of their durations
  std::uint64_t bytes_copied = 0;                    // for repair and rebalancing
  // At its end.
  std::uint64_t used = 0, capacity = 0;
  // The highest number that was seen.
  std::uint64_t chunks_under = 0;
  VORTEX_FIELDS(time_s, seconds, bytes_received, bytes_sent, requests, requests_us, bytes_copied, used, capacity,
                chunks_under, kExtensions)
};

struct HistoryReport {
  std::uint32_t step_s = 0;            // the length of an interval
  std::vector<HistorySample> samples;  // the oldest first
  VORTEX_FIELDS(step_s, samples, kExtensions)
};

// Events that are not in the ledger yet.
struct LedgerReport {
  std::uint64_t pending_bytes = 0;
  std::uint64_t stalled_s = 0;        // the longest time in which those of a partition have made no progress
  std::uint32_t partitions_full = 0;  // in which audited changes wait
  std::string failure;                // of the last attempt to append them
  VORTEX_FIELDS(pending_bytes, stalled_s, partitions_full, failure, kExtensions)
};

// The sections of a report, as bits.
namespace status {
inline constexpr std::uint32_t kNodes = 1, kPartitions = 2, kOldDisks = 4, kDisks = 8, kMaintenance = 16, kEvents = 32;
// Counts the chunks of changed partitions again, if that is possible within a second.
inline constexpr std::uint32_t kReplication = 64;
inline constexpr std::uint32_t kMetrics = 128;
// Only for access keys that may read everything.
inline constexpr std::uint32_t kTrash = 256, kLastHour = 512, kLastDay = 1024, kJobs = 2048;
}  // namespace status

struct ReportStatusRequest {
  std::uint32_t sections = 0;
  bool everywhere = true;          // of all nodes that can be reached; otherwise of the receiver
  std::uint32_t events_max = 100;  // the most recent ones
  explicit ReportStatusRequest(std::uint32_t wanted = 0, bool of_all = true) : sections(wanted), everywhere(of_all) {}
  VORTEX_FIELDS(sections, everywhere, events_max)
};
// Sections that were not requested are empty. A node reports on the partitions that it leads.
struct StatusReport {
  std::vector<NodeReport> nodes;
  std::uint32_t partitions_total = 0;
  std::vector<PartitionReport> partitions;
  std::vector<DamagedReplicas> damaged;  // kOldDisks
  std::vector<WaitingNode> waiting;      // kOldDisks
  std::vector<DiskReport> disks;
  std::vector<MaintenanceReport> maintenance;
  std::vector<EventReport> events;
  std::vector<ReplicationReport> replication;
  std::string metrics;  // of the receiver, in Prometheus' text format
  TrashTotals trash;
  HistoryReport history;
  LedgerReport ledger;                // kMaintenance
  std::vector<Problem> problems;      // kMaintenance
  std::vector<MirrorReport> mirrors;  // kMaintenance
  std::vector<JobReport> jobs;
  VORTEX_FIELDS(nodes, partitions_total, partitions, damaged, waiting, disks, maintenance, events, replication, metrics,
                trash, history, ledger, problems, mirrors, jobs)
};

// Sent to all members, every few seconds while less than a fifth is free, and before the sender ends because of its
// disk.
struct AnnounceSpaceRequest {
  std::optional<std::uint32_t> disk_permille;  // free
  std::optional<std::string> disk_failure;
  VORTEX_FIELDS(disk_permille, disk_failure)
};

// clang-format off
#define VORTEX_STATUS_MESSAGES(X) \
  X(177, ReportStatus, ReportStatusRequest, StatusReport, kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(200, AnnounceSpace, AnnounceSpaceRequest, Empty, 4 * kKiB, 0, 0, frame, true, member, normal)
// clang-format on
VORTEX_STATUS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net

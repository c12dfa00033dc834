// Metadata records: between clients of the records and the nodes that store their partitions.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "base/network.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

struct PartitionMember {
  NodeId id;
  Address address;  // empty if unknown
  bool voter = false;
  VORTEX_FIELDS(id, address, voter)
};

// The location of a partition, as far as the sender knows. The one with the higher (epoch, term, commit) is newer.
struct PartitionLocation {
  std::uint32_t partition = 0;
  std::uint32_t group_epoch = 0;
  std::uint64_t term = 0;
  std::uint64_t commit = 0;
  std::optional<NodeId> leader;
  std::vector<PartitionMember> members;
  VORTEX_FIELDS(partition, group_epoch, term, commit, leader, members)
};

struct TransactionId {
  std::uint32_t home = 0;
  std::uint64_t session = 0;
  std::uint64_t sequence = 0;
  VORTEX_FIELDS(home, session, sequence)
};

// In the responses of the next five methods, `redirect` is set if this node does not lead the partition: nothing was
// done, and it names the nodes that may lead it. All other fields are empty then.
struct GetRecordRequest {
  std::uint32_t partition = 0;
  Id partition_key;
  ByteVector name;
  VORTEX_FIELDS(partition, partition_key, name)
};
struct GetRecordResponse {
  std::optional<PartitionLocation> redirect;
  std::uint64_t version = 0;  // 0: no such record
  ByteVector value;
  // A pending transaction that writes this record. If it is committed, this value is only valid if the transaction was
  // still pending after this response.
  std::optional<TransactionId> writer;
  VORTEX_FIELDS(redirect, version, value, writer)
};

struct ScanRecordsRequest {
  std::uint32_t partition = 0;
  Id partition_key;
  ByteVector from, end;
  std::uint32_t records_max = 0, bytes_max = 0;
  // Reads the records as they were then; `expired` if it was deleted.
  std::optional<std::uint64_t> epoch;
  VORTEX_FIELDS(partition, partition_key, from, end, records_max, bytes_max, epoch)
};
struct ScannedRecord {
  std::uint64_t version = 0;
  ByteVector name, value;
  VORTEX_FIELDS(version, name, value)
};
struct ScanRecordsResponse {
  std::optional<PartitionLocation> redirect;
  std::vector<ScannedRecord> records;
  ByteVector next;
  std::vector<TransactionId> writers;  // pending transactions in the scanned range
  VORTEX_FIELDS(redirect, records, next, writers)
};

// Appends a command to the partition's log and returns the outcome of its execution; see docs/design/transactions.md.
struct ApplyCommandRequest {
  std::uint32_t partition = 0;
  ByteVector command;
  bool gives_way = false;  // fails with `in_use` if it writes a record that is reserved
  VORTEX_FIELDS(partition, command, gives_way)
};
struct ApplyCommandResponse {
  std::optional<PartitionLocation> redirect;
  ByteVector outcome;
  VORTEX_FIELDS(redirect, outcome)
};

// Sent to the home partition of the transaction.
struct GetTransactionStateRequest {
  TransactionId transaction;
  VORTEX_FIELDS(transaction)
};
struct GetTransactionStateResponse {
  std::optional<PartitionLocation> redirect;
  std::uint8_t state = 0;  // 0 absent, 1 pending, 2 committed, 3 aborted
  VORTEX_FIELDS(redirect, state)
};

// Begins or ends the reservation of a record; see docs/design/transactions.md.
struct ReserveRecordRequest {
  std::uint32_t partition = 0;
  Id partition_key;
  ByteVector name;
  bool ends = false;
  VORTEX_FIELDS(partition, partition_key, name, ends)
};
struct ReserveRecordResponse {
  std::optional<PartitionLocation> redirect;
  VORTEX_FIELDS(redirect)
};

// Returns what the node knows about these partitions, or about all if none is given.
struct FindPartitionsRequest {
  std::vector<std::uint32_t> partitions;
  VORTEX_FIELDS(partitions)
};
struct FindPartitionsResponse {
  std::uint32_t partitions_total = 0;
  std::vector<PartitionLocation> locations;
  VORTEX_FIELDS(partitions_total, locations)
};

// Announces locations of partitions for the receiver's partition table.
struct AnnouncePartitionsRequest {
  std::vector<PartitionLocation> locations;
  VORTEX_FIELDS(locations)
};

// clang-format off
#define VORTEX_RECORDS_MESSAGES(X) \
  X(112, GetRecord,      GetRecordRequest,      GetRecordResponse,      512 * kKiB,    0, 0, frame, true,  member, normal) \
  X(113, ScanRecords,    ScanRecordsRequest,    ScanRecordsResponse,    kFrameBodyMax, 0, 0, frame, true,  member, normal) \
  X(114, ApplyCommand,   ApplyCommandRequest,   ApplyCommandResponse,   kFrameBodyMax, 0, 0, frame, false, member, normal) \
  X(115, GetTransactionState, GetTransactionStateRequest, GetTransactionStateResponse, 64 * kKiB,     0, 0, frame, true,  member, normal) \
  X(116, FindPartitions, FindPartitionsRequest, FindPartitionsResponse, kFrameBodyMax, 0, 0, frame, true,  client, normal) \
  X(117, AnnouncePartitions, AnnouncePartitionsRequest, Empty, kFrameBodyMax, 0, 0, frame, true,  member, normal) \
  X(118, ReserveRecord,  ReserveRecordRequest,  ReserveRecordResponse,  64 * kKiB,     0, 0, frame, true,  member, normal)
// clang-format on
VORTEX_RECORDS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net

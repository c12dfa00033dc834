// Messages between the Raft groups of different nodes. Their content is opaque here; docs/design/raft.md describes it.
#pragma once

#include <cstdint>
#include <vector>

#include "base/codec.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

struct ReplicaId {
  std::uint32_t group = 0;
  std::uint64_t generation = 0;
  VORTEX_FIELDS(group, generation)
};

// The payload contains messages of many groups, each preceded by its length (4 bytes).
// What they acknowledge is in the sender's log up to `position`, which the receiver remembers (LogMark in members.h).
struct SendRaftMessagesRequest {
  std::uint32_t messages = 0;
  std::uint64_t start = 0;
  std::uint64_t position = 0;
  VORTEX_FIELDS(messages, start, position)
};
struct SendRaftMessagesResponse {
  // Replicas that do not exist on this node: never created, removed, or lost.
  std::vector<ReplicaId> unknown;
  VORTEX_FIELDS(unknown)
};

// Creates an empty replica, which the group will add. `configuration` is committed, at `index` in the log.
struct CreateReplicaRequest {
  std::uint32_t group = 0;
  std::uint32_t group_epoch = 0;
  std::uint64_t index = 0;
  ByteVector configuration;
  VORTEX_FIELDS(group, group_epoch, index, configuration)
};
struct CreateReplicaResponse {
  std::uint64_t generation = 0;
  VORTEX_FIELDS(generation)
};

// Removes a replica that is not part of this committed configuration.
struct RemoveReplicaRequest {
  ReplicaId replica;
  std::uint32_t group_epoch = 0;
  std::uint64_t term = 0;  // term of the leader that sends this
  std::uint64_t index = 0;
  ByteVector configuration;
  VORTEX_FIELDS(replica, group_epoch, term, index, configuration)
};

struct TermEnd {
  std::uint64_t term = 0, index = 0;
  VORTEX_FIELDS(term, index)
};

// A leader offers a snapshot to a replica that can no longer catch up from the log.
struct OfferSnapshotRequest {
  ReplicaId to;
  std::uint32_t group_epoch = 0;
  std::uint64_t from_generation = 0;
  std::uint64_t term = 0;        // term of the leader
  std::uint64_t index = 0;       // last entry in the snapshot
  std::uint64_t index_term = 0;  // term of that entry
  ByteVector configuration;      // configuration as of that entry
  std::uint64_t snapshot = 0;    // id of the snapshot at the leader
  std::uint32_t format = 0;      // format of the pieces
  // The last committed entries of recent terms. The replica applies what it has of them, and then needs less.
  std::vector<TermEnd> terms;
  VORTEX_FIELDS(to, group_epoch, from_generation, term, index, index_term, configuration, snapshot, format, terms)
};
struct OfferSnapshotResponse {
  bool wanted = false;
  VORTEX_FIELDS(wanted)
};

// The response's payload is the piece. A piece can be fetched again until the next one is requested; `not_found` if the
// snapshot no longer exists.
struct FetchSnapshotPieceRequest {
  std::uint64_t snapshot = 0;
  std::uint64_t piece = 0;    // from 0
  std::uint64_t settled = 0;  // the replica has the state up to this index
  VORTEX_FIELDS(snapshot, piece, settled)
};
struct FetchSnapshotPieceResponse {
  bool end = false;  // there are no more pieces; this one does not exist
  VORTEX_FIELDS(end)
};

// For the repair of a damaged replica: a part of the receiver's. `not_found` if it has none of this epoch.
struct ReadReplicaRequest {
  std::uint32_t group = 0;
  std::uint32_t group_epoch = 0;
  std::uint64_t entry = 0;  // the index of a log entry, or 0 for the question
  ByteVector question;      // to the state machine; if empty, the request succeeds if the replica is verified
  VORTEX_FIELDS(group, group_epoch, entry, question)
};
struct ReadReplicaResponse {
  ByteVector answer;
  VORTEX_FIELDS(answer)
};

// clang-format off
#define VORTEX_RAFT_MESSAGES(X) \
  X(96,  SendRaftMessages,          SendRaftMessagesRequest,          SendRaftMessagesResponse,          64 * kKiB, 4 * kMiB, 0,        frame, true, member, normal) \
  X(97,  SendUrgentRaftMessages,    SendRaftMessagesRequest,          SendRaftMessagesResponse,          64 * kKiB, 1 * kMiB, 0,        frame, true, member, control) \
  X(98,  CreateReplica,      CreateReplicaRequest,      CreateReplicaResponse,      64 * kKiB, 0,        0,        frame, true, member, normal) \
  X(99,  RemoveReplica,     RemoveReplicaRequest,     Empty,     64 * kKiB, 0,        0,        frame, true, member, normal) \
  X(100, OfferSnapshot,      OfferSnapshotRequest,      OfferSnapshotResponse,      64 * kKiB, 0,        0,        frame, true, member, normal) \
  X(101, FetchSnapshotPiece, FetchSnapshotPieceRequest, FetchSnapshotPieceResponse, 1 * kKiB,  0,        2 * kMiB, frame, true, member, bulk) \
  X(102, ReportDamagedReplica, ReplicaId, Empty, 1 * kKiB, 0, 0, frame, true, member, normal) \
  X(103, ReadReplica, ReadReplicaRequest, ReadReplicaResponse, kFrameBodyMax, 0, 0, frame, true, member, normal)
// clang-format on
VORTEX_RAFT_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net

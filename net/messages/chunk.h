// Storing and fetching chunks.
#pragma once

#include <cstdint>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// Stores a chunk; the payload is its stored form. The response is a sealed receipt (node/model/schema/receipt.h) for a
// copy that becomes durable with SyncChunks.
struct PutChunkRequest {
  ChunkId id;
  std::uint16_t form = 0;
  VORTEX_FIELDS(id, form)
};
struct PutChunkResponse {
  ByteVector receipt;
  bool existed = false;  // the chunk was stored already; the new copy has a new number anyway
  VORTEX_FIELDS(receipt, existed)
};

// Returns a receipt with a new copy number for a chunk that is stored already, without sending it. `not_found` if it is
// not.
struct TouchChunkRequest {
  ChunkId id;
  VORTEX_FIELDS(id)
};
struct TouchChunkResponse {
  ByteVector receipt;
  VORTEX_FIELDS(receipt)
};

// Makes copies durable and returns their receipts, marked as durable. `stale` if the node has restarted since it issued
// one of them: then that copy may be lost.
struct SyncChunksRequest {
  std::vector<ByteVector> receipts;
  VORTEX_FIELDS(receipts)
};
struct SyncChunksResponse {
  std::vector<ByteVector> receipts;
  VORTEX_FIELDS(receipts)
};

// Durably erases the copies up to this number. Later copies stay; this is not an error.
struct EraseChunkRequest {
  ChunkId id;
  std::uint64_t epoch = 0;
  std::uint64_t sequence = 0;
  VORTEX_FIELDS(id, epoch, sequence)
};

// Reads a range of a chunk; the response's payload is the range, truncated at the end of the chunk. For members and
// administrators: other clients use ReadChunk.
struct GetChunkRequest {
  ChunkId id;
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
  bool background = false;  // from a member: the whole chunk, for a further copy, at low priority
  VORTEX_FIELDS(id, offset, length, background)
};
struct GetChunkResponse {
  std::uint32_t length = 0;  // size of the whole stored form
  std::uint16_t form = 0;
  std::uint64_t epoch = 0, sequence = 0;  // number of the copy that was read
  VORTEX_FIELDS(length, form, epoch, sequence)
};

// clang-format off
#define VORTEX_CHUNK_MESSAGES(X) \
  X(32, PutChunk,   PutChunkRequest,   PutChunkResponse,   1 * kKiB,  kPayloadMax, 0,           frame, true, client, bulk) \
  X(33, TouchChunk, TouchChunkRequest, TouchChunkResponse, 1 * kKiB,  0,           0,           frame, true, client, normal) \
  X(34, SyncChunks, SyncChunksRequest, SyncChunksResponse, 64 * kKiB, 0,           0,           frame, true, client, normal) \
  X(35, GetChunk,   GetChunkRequest,   GetChunkResponse,   1 * kKiB,  0,           kPayloadMax, frame, true, client, bulk) \
  X(36, EraseChunk, EraseChunkRequest, Empty, 1 * kKiB,  0,           0,           frame, true, member, normal)
// clang-format on
VORTEX_CHUNK_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net

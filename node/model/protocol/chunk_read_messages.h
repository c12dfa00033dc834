// Requests of clients for the chunks of files that they may read.
#pragma once

#include "net/messages/file_system.h"
#include "node/model/schema/chunk_record.h"

namespace vnetfs::net {

using TokenSeal = std::array<std::uint8_t, 16>;

// Permits the owner of an access key to read one chunk. Signed by a member (node/model/access/chunk_tokens.h).
struct ChunkToken {
  std::uint8_t level = 0;    // 0: a chunk of data; n: a manifest node with records of level n - 1
  std::int64_t expires = 0;  // wall time, nanoseconds since 1970
  TokenSeal seal{};
  VORTEX_FIELDS(level, expires, seal)
};

// Tokens for the chunks that a manifest or one of its nodes names.
struct ChunkTokens {
  struct Sealed {
    Id chunk;
    TokenSeal seal{};
    VORTEX_FIELDS(chunk, seal)
  };
  std::uint8_t level = 0;
  std::int64_t expires = 0;
  std::vector<Sealed> chunks;
  VORTEX_FIELDS(level, expires, chunks)
};

// Reads a range of a chunk; the response's payload is the range, truncated at the end of the chunk.
// `expired` when the token is not valid (any more): the file must be opened again.
struct ReadChunkRequest {
  Id id;
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
  std::optional<ChunkToken> token;  // members and administrators need none
  bool background = false;          // from a member: the whole chunk, for a further copy, at low priority
  node::ValueForm shard = 0;        // reads the shard of this form, including its header, instead of a copy
  bool from_tier = false;           // the member reads the object that the chunk record names
  VORTEX_FIELDS(id, offset, length, token, background, shard, from_tier)
};
struct ReadChunkResponse {
  std::uint32_t length = 0;  // size of the whole stored form, or shard
  std::uint16_t form = 0;
  node::CopyNumber number;  // of the copy that was read
  ChunkTokens tokens;       // for what a manifest node names
  VORTEX_FIELDS(length, form, number, tokens)
};

// Returns the records of chunks.
struct FindChunksRequest {
  std::vector<Id> chunks;
  std::vector<ChunkToken> tokens;  // one for each chunk; members and administrators need none
  VORTEX_FIELDS(chunks, tokens)
};
struct FindChunksResponse {
  std::vector<std::optional<node::ChunkRecord>> records;  // in the same order
  VORTEX_FIELDS(records)
};

// The client is still reading a version of this file (node/model/schema/read_hold.h).
struct RenewReadHoldRequest {
  Id file;
  VORTEX_FIELDS(file)
};

// Any member reads a range of one extent for the client; the response's payload is the range, with zeros where patches
// apply. `expired` when the token is not valid (any more), `not_found` when no file needs the chunks any more.
struct ReadFilePartRequest {
  ByteVector layout;  // of the file when it was opened (node/model/access/file_layout.h)
  std::uint64_t offset = 0, length = 0;
  ChunkToken token;  // for the layout
  VORTEX_FIELDS(layout, offset, length, token)
};

VORTEX_CHUNK_READ_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net

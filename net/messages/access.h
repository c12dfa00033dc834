// Requests of clients for the chunks of files that they may read.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "net/messages/message_row.h"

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

// Like GetChunk, for clients. `expired` when the token is not valid (any more): the file must be opened again.
struct ReadChunkRequest {
  Id id;
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
  ChunkToken token;
  VORTEX_FIELDS(id, offset, length, token)
};
struct ReadChunkResponse {
  std::uint32_t length = 0;  // size of the whole stored form
  std::uint16_t form = 0;
  std::uint64_t epoch = 0, sequence = 0;  // number of the copy that was read
  ChunkTokens tokens;                     // for what a manifest node names
  VORTEX_FIELDS(length, form, epoch, sequence, tokens)
};

// Returns the records of chunks.
struct FindChunksRequest {
  std::vector<Id> chunks;
  std::vector<ChunkToken> tokens;  // one for each chunk; members and administrators need none
  VORTEX_FIELDS(chunks, tokens)
};
struct FindChunksResponse {
  std::vector<ByteVector> records;  // in the same order; empty if there is no record
  VORTEX_FIELDS(records)
};

// Like OpenFile, and returns what the client needs to read the file.
struct LookUpFileRequest {
  std::string path;
  bool follow = false;
  bool content = false;  // include the content of a small file, or tokens for the chunks of a larger one
  bool handle = true;    // include a handle
  VORTEX_FIELDS(path, follow, content, handle)
};
struct LookUpFileResponse {
  ByteVector inode;  // record
  std::optional<ByteVector> content;
  // Can take the place of the path in later requests of this access key (node/model/access/file_handle.h).
  std::string handle;
  ChunkTokens tokens;  // for the chunks that the manifest in the inode names
  VORTEX_FIELDS(inode, content, handle, tokens)
};

// clang-format off
#define VORTEX_ACCESS_MESSAGES(X) \
  X(161, ReadChunk,     ReadChunkRequest,     ReadChunkResponse,     8 * kKiB,      0, kPayloadMax, frame, true, client, bulk) \
  X(162, FindChunks,    FindChunksRequest,    FindChunksResponse,    kFrameBodyMax, 0, 0,           frame, true, client, normal) \
  X(163, LookUpFile,    LookUpFileRequest,    LookUpFileResponse,    256 * kKiB,    0, 0,           frame, true, client, normal)
// clang-format on
VORTEX_ACCESS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net

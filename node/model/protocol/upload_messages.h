// Requests that prepare the content of a file in chunks. ChangeFiles commits it.
#pragma once

#include "net/messages/file_system.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/model/protocol/metadata_client.h"

namespace vnetfs::net {

struct OpenUploadRequest {
  std::string path;
  std::uint8_t replicas = 0;  // copies of each chunk; 0: according to the directory's policy
  node::UploadKind kind = node::UploadKind::recorded;
  std::string parts_in;  // for a part of a multipart upload, or for its object: the directory of the parts
  VORTEX_FIELDS(path, replicas, kExtensions, kind, parts_in)
};

struct UploadRequest {
  node::UploadKey upload;
  VORTEX_FIELDS(upload)
};

struct AddCopiesRequest {
  node::UploadKey upload;
  std::vector<node::StoredCopies> copies;  // with the sealed receipts of the holders
  VORTEX_FIELDS(upload, copies)
};

// Adds references of an open upload to chunks of files that the client may read, so that it can be committed with them.
// `expired` when a token is not valid (any more): the file must be opened again. `not_found` when no file needs one of
// the chunks any more.
struct ReferToChunksRequest {
  node::UploadKey upload;
  std::vector<Id> chunks;
  std::vector<ChunkToken> tokens;  // one for each chunk; members and administrators need none
  VORTEX_FIELDS(upload, chunks, tokens)
};

VORTEX_UPLOAD_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net

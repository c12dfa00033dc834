// Reading those bytes of a file whose chunks also contain bytes that do not belong to it.
#pragma once

#include "net/messages/access.h"

namespace vnetfs::net {

// Any member reads a range of one extent for the client; the response's payload is the range, with zeros where patches
// apply. `expired` when the token is not valid (any more), `not_found` when no file needs the chunks any more.
struct ReadFilePartRequest {
  ByteVector layout;  // of the file when it was opened (node/model/access/file_layout.h)
  std::uint64_t offset = 0, length = 0;
  ChunkToken token;  // for the layout
  VORTEX_FIELDS(layout, offset, length, token)
};
struct ReadFilePartResponse {
  VORTEX_FIELDS()
};

// clang-format off
#define VORTEX_FILE_PARTS_MESSAGES(X) \
  X(235, ReadFilePart, ReadFilePartRequest, ReadFilePartResponse, kFrameBodyMax, 0, kPayloadMax, frame, true, client, bulk)
// clang-format on
VORTEX_FILE_PARTS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net

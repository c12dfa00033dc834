// Converts the stored form of a chunk back to file content.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/result.h"
#include "chunker/extent.h"

namespace vnetfs::chunker {

// What has been verified before.
enum class AlreadyVerified : std::uint8_t {
  nothing,    // verify the hash of the content against the id
  checksums,  // the checksums of the copy were verified; detect decoding errors only
};

// Returns the content of the extent, which must not be a hole. The bytes are not copied if `stored` holds them
// uncompressed, unless they would keep more than kSlackMax times their size in memory. `stored` must have the form that
// the extent names. Returns `damaged` if anything does not match.
Result<Buffer> unpack(const FileExtent& placed, const Buffer& stored, AlreadyVerified verified);

// Verifies that `stored` is the chunk `id` in the given form. As expensive as unpack().
Status check_stored(const ChunkId& id, const StoredForm& form, ByteView stored);

}  // namespace vnetfs::chunker

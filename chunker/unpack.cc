#include "chunker/unpack.h"

#include "base/check.h"
#include "base/hash.h"
#include "chunker/blocks.h"
#include "chunker/salt.h"

namespace vnetfs::chunker {
namespace {

Result<Buffer> decompressed(const ChunkHeader& header, ByteView packed) {
  if (xxh3(packed) != header.packed_checksum)
    return Error(Code::damaged, "the compressed content does not match its checksum");
  Buffer plain = Buffer::allocate(header.plain_size);
  RETURN_IF_ERROR(decompress_blocks(packed, plain.writable()));
  return plain;
}

Status check_name(const ChunkId& id, ByteView bytes) {
  if (is_id_of(id, content_hash(bytes))) return {};
  return Error(Code::damaged, "chunk " + id.short_hex() + " does not match its id");
}

}  // namespace

Result<Buffer> unpack(const FileExtent& placed, const Buffer& stored, AlreadyVerified verified) {
  const Extent& extent = placed.extent;
  CHECK(!extent.is_hole());
  ASSIGN_OR_RETURN(ChunkHeader header, decode_whole(stored, extent.form()));
  if (header.plain_size < extent.length || header.plain_size - extent.length < extent.chunk_offset)
    return Error(Code::damaged, "the chunk is shorter than its extent");
  Buffer plain = stored.slice(kHeaderSize, header.packed_size);
  if (header.compression != Compression::none) {
    ASSIGN_OR_RETURN(plain, decompressed(header, plain));
  }
  if (verified == AlreadyVerified::nothing) RETURN_IF_ERROR(check_name(extent.chunk, plain));
  Buffer part = plain.slice(extent.chunk_offset, extent.length);
  return part.size() * kSlackMax < plain.size() ? Buffer::copy_of(part) : part;
}

Status check_stored(const ChunkId& id, const StoredForm& form, ByteView stored) {
  ASSIGN_OR_RETURN(ChunkHeader header, decode_whole(stored, form));
  ByteView packed = stored.subspan(kHeaderSize, header.packed_size);
  if (header.plain()) return check_name(id, packed);
  ASSIGN_OR_RETURN(Buffer plain, decompressed(header, packed));
  return check_name(id, plain);
}

}  // namespace vnetfs::chunker

#include "chunker/form.h"

#include <algorithm>
#include <string>

#include "base/check.h"
#include "base/hash.h"
#include "chunker/compress.h"

namespace vnetfs::chunker {
namespace {

constexpr std::size_t kChecksumAt = kHeaderSize - 8;

// The fields of the header in order, without the checksum.
struct Layout : ChunkHeader {
  std::uint32_t magic = ChunkHeader::kMagic;
  std::uint8_t version = ChunkHeader::kVersion;
  std::uint16_t zero = 0;
  Id reserved;
  VORTEX_FIELDS(magic, version, compression, zero, plain_size, packed_size, reserved, packed_checksum)
};

std::string describe(const StoredForm& form) {
  return (form.compressed ? "compressed, of " : "raw, of ") + std::to_string(form.size) + " bytes";
}

Error bad_header(std::string_view why) { return Error(Code::damaged, "chunk header: " + std::string(why)); }

const char* impossible(const ChunkHeader& header) {
  if (header.plain_size == 0 || header.plain_size > kChunkSizeMax) return "invalid size";
  if (header.compression == Compression::none && header.packed_size != header.plain_size)
    return "an uncompressed chunk with two sizes";
  if (header.compression == Compression::lz4_high) return "unknown compression";
  if (header.compression == Compression::lz4 &&
      (header.packed_size == 0 || header.packed_size > packed_max(header.plain_size)))
    return "invalid compressed size";
  if (header.packed_checksum != 0 && header.plain()) return "unexpected content checksum";
  return nullptr;
}

}  // namespace

void encode_header(const ChunkHeader& header, MutableBytes out) {
  CHECK(out.size() == kHeaderSize && impossible(header) == nullptr);
  ByteVector bytes = encode(Layout{header});
  CHECK(bytes.size() == kChecksumAt);
  std::copy(bytes.begin(), bytes.end(), out.begin());
  store_le(out.data() + kChecksumAt, xxh3(out.first(kChecksumAt)));
}

Result<ChunkHeader> decode_header(ByteView stored) {
  if (stored.size() < kHeaderSize) return bad_header("truncated");
  if (load_le<std::uint32_t>(stored.data()) != ChunkHeader::kMagic) return bad_header("wrong magic number");
  if (load_le<std::uint64_t>(stored.data() + kChecksumAt) != xxh3(stored.first(kChecksumAt)))
    return bad_header("wrong checksum");
  if (std::uint8_t version = stored[4]; version != ChunkHeader::kVersion)
    return Error(Code::unsupported_version, "the chunk has format version " + std::to_string(version));
  auto layout = decode<Layout>(stored.first(kChecksumAt));
  if (!layout.ok()) return bad_header("invalid field");
  if (layout->zero != 0 || !layout->reserved.is_zero()) return bad_header("reserved bytes are not zero");
  const ChunkHeader& header = *layout;
  if (const char* why = impossible(header)) return bad_header(why);
  return header;
}

Result<ChunkHeader> decode_whole(ByteView stored, const StoredForm& expected) {
  ASSIGN_OR_RETURN(ChunkHeader header, decode_header(stored));
  if (stored.size() != header.stored_size())
    return Error(Code::damaged, "the chunk has " + std::to_string(stored.size()) + " bytes instead of " +
                                    std::to_string(header.stored_size()));
  if (header.form() != expected)
    return Error(Code::damaged,
                 "the chunk is " + describe(header.form()) + ", but expected to be " + describe(expected));
  return header;
}

}  // namespace vnetfs::chunker

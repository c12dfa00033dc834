#include "node/server/tiers/object_format.h"

#include <algorithm>

#include "base/aead.h"
#include "base/limits.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kPlainBlock = 64 * kKiB, kSealedBlock = kPlainBlock + kTagSize;
constexpr std::size_t kNameTagBytes = 16, kFolderDigits = 3, kNamePrefixSize = 2 * kNameTagBytes + 1;

struct NameFields {
  static constexpr std::size_t kBytes = 54;
  std::uint8_t format = 1;
  Id masked_chunk;
  TierObject object;
  VORTEX_FIELDS(format, masked_chunk, object.nonce, object.stored_size, object.compressed)
};

std::size_t sealed_size_of(std::size_t bytes) { return bytes + (bytes + kPlainBlock - 1) / kPlainBlock * kTagSize; }

Nonce nonce_of_block(std::uint64_t block) {
  Nonce nonce{};
  store_le(nonce.data(), block);
  return nonce;
}

}  // namespace

std::string ObjectFormat::marker() const {
  return "marker/" + to_hex(key_.derive("tier marker", ByteView()).bytes().first(kNameTagBytes));
}

std::string ObjectFormat::prefix(const ChunkId& chunk) const {
  return to_hex(key_.derive("tier prefix", chunk.bytes).bytes().first(kNameTagBytes)).insert(kFolderDigits, 1, '/');
}

Id ObjectFormat::masked(const Id& id, std::string_view name_prefix) const {
  Id mask;
  std::ranges::copy(key_.derive("tier mask", as_bytes(name_prefix)).bytes(), mask.bytes.begin());
  return id.distance(mask);
}

std::string ObjectFormat::name(const ChunkId& chunk, const TierObject& object) const {
  const std::string begin = prefix(chunk);
  return begin + to_hex(encode(NameFields{.masked_chunk = masked(chunk, begin), .object = object}));
}

std::optional<std::pair<ChunkId, TierObject>> ObjectFormat::parse(std::string_view text) const {
  ByteVector bytes(NameFields::kBytes);
  if (text.size() < kNamePrefixSize || !from_hex(text.substr(kNamePrefixSize), bytes)) return std::nullopt;
  const Result<NameFields> fields = decode<NameFields>(bytes);
  if (!fields.ok() || fields->object.stored_size == 0 || fields->object.stored_size > kChunkStoredMax)
    return std::nullopt;
  const ChunkId chunk = masked(fields->masked_chunk, text.substr(0, kNamePrefixSize));
  if (name(chunk, fields->object) != text) return std::nullopt;
  return std::pair(chunk, fields->object);
}

Buffer ObjectFormat::seal(const std::string& object_name, ByteView stored) const {
  const SecretKey key = key_.derive("tier object", as_bytes(object_name));
  Buffer sealed = Buffer::allocate(sealed_size_of(stored.size()));
  for (std::size_t block = 0; !stored.empty(); ++block) {
    const std::size_t size = std::min(stored.size(), kPlainBlock);
    const MutableBytes out = sealed.writable().subspan(block * kSealedBlock, size + kTagSize);
    aead_seal(key, nonce_of_block(block), ByteView(), stored.first(size), out.first(size), out.last(kTagSize));
    stored = stored.subspan(size);
  }
  return sealed;
}

ObjectFormat::Range ObjectFormat::sealed_range(const TierObject& object, Range stored) {
  CHECK(stored.length > 0 && stored.offset + stored.length <= object.stored_size);
  const std::size_t first = stored.offset / kPlainBlock, last = (stored.offset + stored.length - 1) / kPlainBlock;
  const std::size_t end = std::min((last + 1) * kSealedBlock, sealed_size_of(object.stored_size));
  return {first * kSealedBlock, end - first * kSealedBlock};
}

Result<Buffer> ObjectFormat::open(const ChunkId& chunk, const TierObject& object, Range stored, ByteView sealed) const {
  if (sealed.size() != sealed_range(object, stored).length) return Error(Code::damaged, "the object is truncated");
  const SecretKey key = key_.derive("tier object", as_bytes(name(chunk, object)));
  Buffer plain = Buffer::allocate(sealed.size());
  MutableBytes out = plain.writable();
  for (std::size_t block = stored.offset / kPlainBlock; !sealed.empty(); ++block) {
    const std::size_t size = std::min(sealed.size(), kSealedBlock) - kTagSize;
    if (!aead_open(key, nonce_of_block(block), ByteView(), sealed.first(size), sealed.subspan(size, kTagSize),
                   out.first(size)))
      return Error(Code::damaged, "the object has wrong bytes");
    sealed = sealed.subspan(size + kTagSize);
    out = out.subspan(size);
  }
  return plain.slice(stored.offset % kPlainBlock, stored.length);
}

}  // namespace vnetfs::node

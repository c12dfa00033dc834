#include "chunker/sealer.h"

#include "base/aead.h"
#include "base/check.h"
#include "base/endian.h"

namespace vnetfs::chunker {
namespace {

static_assert(kTagSize == kSealTagSize);
constexpr std::string_view kSealLabel = "vortex seal 1";

Nonce nonce_of(std::uint64_t number) {
  Nonce nonce{};
  store_le(nonce.data(), number);
  return nonce;
}

using AssociatedData = std::array<std::uint8_t, kHeaderSize + 8>;
AssociatedData associated_data_of(ByteView encoded_header, std::uint64_t file_offset) {
  CHECK(encoded_header.size() == kHeaderSize);
  AssociatedData associated_data;
  std::memcpy(associated_data.data(), encoded_header.data(), kHeaderSize);
  store_le(associated_data.data() + kHeaderSize, file_offset);
  return associated_data;
}

}  // namespace

Sealer::Sealer(const SecretKey& file_key, Random& random) : file_key_(file_key) {
  random.fill(salt_);
  key_ = file_key.derive(kSealLabel, salt_);
}

SealPermit Sealer::next_permit() { return SealPermit(*this, {salt_, count_.fetch_add(1)}); }

void SealPermit::seal(const ChunkHeader& header, ByteView encoded_header, std::uint64_t file_offset,
                      MutableBytes content, MutableBytes tag) && {
  CHECK(sealer_ != nullptr && header.sealed() && header.nonce == nonce_);
  const Sealer& sealer = *std::exchange(sealer_, nullptr);
  aead_seal(sealer.key_, nonce_of(nonce_.number), associated_data_of(encoded_header, file_offset), content, content,
            tag);
}

Status unseal(const SecretKey& file_key, const ChunkHeader& header, ByteView encoded_header, std::uint64_t file_offset,
              ByteView sealed, ByteView tag, MutableBytes out) {
  CHECK(header.sealed());
  SecretKey key = file_key.derive(kSealLabel, header.nonce.salt);
  if (!aead_open(key, nonce_of(header.nonce.number), associated_data_of(encoded_header, file_offset), sealed, tag, out))
    return Error(Code::damaged, "cannot decrypt a sealed chunk: wrong key, wrong position or modified data");
  return {};
}

}  // namespace vnetfs::chunker

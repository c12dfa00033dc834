#include "node/gateway/http/chunk_verifier.h"

#include <algorithm>

namespace vnetfs::gateway {

bool ChunkSignatures::match(std::string_view signature, std::string_view kind, const std::string& hashes) const {
  const std::string text =
      "AWS4-HMAC-SHA256-" + std::string(kind) + "\n" + time + "\n" + scope + "\n" + previous + "\n" + hashes;
  return equal_constant_time(as_bytes(to_hex(hmac_sha256(key.bytes, as_bytes(text)).bytes)), as_bytes(signature));
}

void ChunkVerifier::expect(std::vector<SignedChunk> chunks) {
  std::ranges::move(chunks, std::back_inserter(expected_));
  check_complete_chunks();
}

std::uint64_t ChunkVerifier::part_left() const {
  CHECK_MSG(!expected_.empty(), "data of a chunk that was not announced");
  return expected_.front().size;
}

void ChunkVerifier::advance(std::size_t bytes) {
  expected_.front().size -= bytes;
  check_complete_chunks();
}

void ChunkVerifier::check_complete_chunks() {
  for (; !expected_.empty() && expected_.front().size == 0; expected_.pop_front()) {
    const std::string hashes = to_hex(sha256(ByteView()).bytes) + "\n" + to_hex(hash_.finish().bytes);
    if (!signatures_.match(expected_.front().signature, "PAYLOAD", hashes)) forged_ = true;
    signatures_.previous = std::move(expected_.front().signature);
  }
}

}  // namespace vnetfs::gateway

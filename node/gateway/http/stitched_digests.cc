#include "node/gateway/http/stitched_digests.h"

#include <algorithm>

#include "base/limits.h"

namespace vnetfs::gateway {

void Sha256Digest::update(ByteView bytes) {
  while (!bytes.empty()) {
    const ByteView part = bytes.first(std::min<std::uint64_t>(bytes.size(), part_left()));
    hash_.update(part);
    advance(part.size());
    bytes = bytes.subspan(part.size());
  }
}

void StitchedDigests::add(std::unique_ptr<Sha256Digest> digest) {
  CHECK(count_ < others_.size());
  others_[count_++] = std::move(digest);
}

void StitchedDigests::update(ByteView bytes) {
  std::array<Sha256*, Md5::kStitchedMax> hashes{};
  for (std::size_t i = 0; i < count_; ++i) hashes[i] = &others_[i]->hash_;
  while (!bytes.empty()) {
    std::size_t size = bytes.size();
    for (std::size_t i = 0; i < count_; ++i) size = std::min<std::uint64_t>(size, others_[i]->part_left());
    md5_.update(bytes.first(size), std::span(hashes).first(count_));
    for (std::size_t i = 0; i < count_; ++i) others_[i]->advance(size);
    bytes = bytes.subspan(size);
  }
}

std::uint64_t ChunkDigests::part_left() const {
  return std::min(chunk_size_ - hashed_, kChunkCheckBlock - hashed_ % kChunkCheckBlock);
}

void ChunkDigests::advance(std::size_t bytes) {
  hashed_ += bytes;
  if (hashed_ % kChunkCheckBlock == 0) blocks_.push_back(hash_.finish());
  if (hashed_ == chunk_size_) finish();
}

ByteVector ChunkDigests::finish() {
  if (hashed_ % kChunkCheckBlock != 0) blocks_.push_back(hash_.finish());
  if (hashed_ > 0) ended_.push_back({std::exchange(hashed_, 0), content_hash_of_blocks(blocks_)});
  blocks_.clear();
  return {};
}

}  // namespace vnetfs::gateway

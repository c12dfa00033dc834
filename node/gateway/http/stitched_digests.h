// The MD5 of a stream, with SHA-256 hashes that are computed in the same pass (see Md5 in base/hash.h).
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "base/hash.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

// Takes the SHA-256 of a stream. Derived classes divide the stream, and take that of each part.
class Sha256Digest : public Digest {
 public:
  void update(ByteView bytes) final;
  ByteVector finish() override { return to_vector(hash_.finish().bytes); }

 protected:
  // The bytes that remain of the present part; not 0.
  virtual std::uint64_t part_left() const { return UINT64_MAX; }
  // So many of them were hashed.
  virtual void advance(std::size_t) {}

  Sha256 hash_;

 private:
  friend class StitchedDigests;
};

class StitchedDigests final : public Digest {
 public:
  // The digest gets the bytes from now on. At most Md5::kStitchedMax.
  void add(std::unique_ptr<Sha256Digest> digest);
  void update(ByteView bytes) override;
  // Returns the MD5.
  ByteVector finish() override { return to_vector(md5_.finish()); }

 private:
  Md5 md5_;
  std::array<std::unique_ptr<Sha256Digest>, Md5::kStitchedMax> others_;
  std::size_t count_ = 0;
};

// The content_hash() of each chunk, for chunks of a fixed size.
class ChunkDigests final : public Sha256Digest {
 public:
  struct Chunk {
    std::size_t size = 0;
    Id hash;
  };
  explicit ChunkDigests(std::size_t chunk_size) : chunk_size_(chunk_size) {}

  // Ends the last chunk, and returns nothing.
  ByteVector finish() override;
  // The chunks that have ended since the last call.
  std::vector<Chunk> take() { return std::exchange(ended_, {}); }

 private:
  std::uint64_t part_left() const override;
  void advance(std::size_t bytes) override;

  const std::size_t chunk_size_;
  std::size_t hashed_ = 0;  // of the present chunk
  std::vector<Id> blocks_;  // the hashes of its blocks that have ended
  std::vector<Chunk> ended_;
};

}  // namespace vnetfs::gateway

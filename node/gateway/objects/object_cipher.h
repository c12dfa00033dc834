// Encrypts an object with a key that its client sends with each request (SSE-C). docs/formats/sse-c.md specifies it.
#pragma once

#include "node/client/transfer/stream.h"
#include "node/gateway/http/byte_ranges.h"
#include "node/gateway/objects/encrypted_layout.h"
#include "node/model/schema/inode.h"

namespace vnetfs::gateway {

// The key of one object, or of an upload and its parts.
class ObjectCipher {
 public:
  // Makes the cipher of a new object, whose layout has no parts.
  static ObjectCipher create(const SecretKey& customer_key, Random& random);
  // Nothing if the key is wrong.
  static std::optional<ObjectCipher> open(const SecretKey& customer_key, EncryptedLayout layout);

  const EncryptedLayout& layout() const { return layout_; }
  // An ETag that tells nothing about the content. A part that is sent again gets the same one.
  std::string etag(std::uint64_t part, const std::string& md5) const;
  // Encrypts the attributes that contain checksums of the plaintext, and decrypts them.
  void conceal_checksums(node::Attributes& attributes, Random& random) const;
  void reveal_checksums(node::Attributes& attributes) const;

  // `stored` has the size of `plain` plus kOverhead, and begins with the random salt of the part.
  void seal_block(const EncryptedBlock& block, ByteView plain, MutableBytes stored) const;
  bool open_block(const EncryptedBlock& block, ByteView stored, MutableBytes plain) const;

 private:
  ObjectCipher(const SecretKey& customer_key, std::string_view salt);

  SecretKey key_;
  EncryptedLayout layout_;
};

// The stored form of one part. The arguments must outlive it, and `plain` must have no holes.
class EncryptingSource final : public node::ByteSource {
 public:
  EncryptingSource(const ObjectCipher& cipher, std::uint64_t part, node::ByteSource& plain, Random& random);
  Task<Result<node::Piece>> read(MutableBytes into) override;
  // At the end of the source.
  EncryptedLayout layout() const;

 private:
  Task<Status> seal_next();

  const ObjectCipher& cipher_;
  node::ByteSource& source_;
  EncryptedBlock next_;
  ByteVector plain_;  // one byte more than a block, which tells whether that is the last one
  std::size_t filled_ = 0;
  ByteVector stored_;
  ByteView unread_;  // in stored_
};

// Decrypts a range that lies within the object. The cipher must outlive it.
class RangeDecryptor {
 public:
  RangeDecryptor(const ObjectCipher& cipher, ByteRange range);

  // The range of the file that add() needs.
  ByteRange stored_range() const { return stored_range_; }
  // Takes the next stored bytes, and returns the plaintext of the blocks that they complete. It is valid until the next
  // call. Fails with `damaged` if a block is not authentic.
  Result<ByteView> add(ByteView stored);

 private:
  Status decrypt(const EncryptedBlock& block);

  const ObjectCipher& cipher_;
  std::uint64_t next_, end_;  // in the plaintext
  ByteRange stored_range_{0, 0};
  ByteVector block_, plain_;
  ByteVector salt_;  // of the previous block
};

}  // namespace vnetfs::gateway

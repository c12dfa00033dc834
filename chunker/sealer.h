// Encrypts the chunks of one file with AES-256-GCM, using keys derived from the file's key.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

#include "base/bytes.h"
#include "base/keys.h"
#include "base/random.h"
#include "chunker/form.h"

namespace vnetfs::chunker {

class Sealer;

// Permission to seal one chunk. Move-only and used up by seal(), since a nonce must not be used twice.
class SealPermit {
 public:
  SealPermit(SealPermit&& other) noexcept : sealer_(std::exchange(other.sealer_, nullptr)), nonce_(other.nonce_) {}
  SealPermit& operator=(SealPermit&& other) noexcept {
    sealer_ = std::exchange(other.sealer_, nullptr);
    nonce_ = other.nonce_;
    return *this;
  }

  bool usable() const { return sealer_ != nullptr; }
  // Must be stored in the chunk's header.
  const SealNonce& nonce() const { return nonce_; }
  // Encrypts `content` in place and writes the authentication tag. Also authenticates the encoded header, which must
  // contain the nonce, and the offset of the chunk in the file. Can be called once, on any thread.
  void seal(const ChunkHeader& header, ByteView encoded_header, std::uint64_t file_offset, MutableBytes content,
            MutableBytes tag) &&;

 private:
  friend class Sealer;
  SealPermit(const Sealer& sealer, const SealNonce& nonce) : sealer_(&sealer), nonce_(nonce) {}
  const Sealer* sealer_;  // null: used up or moved from
  SealNonce nonce_;
};

// Seals chunks for one writer of one file. Nonces never repeat: each Sealer derives its key with a random 192-bit salt,
// and counts its chunks. So it cannot be copied.
class Sealer {
 public:
  Sealer(const SecretKey& file_key, Random& random);
  Sealer(const Sealer&) = delete;
  Sealer& operator=(const Sealer&) = delete;

  // For deriving other secrets of the file.
  const SecretKey& file_key() const { return file_key_; }

  // Can be called on any thread. Calls in file order make the output reproducible. The Sealer must outlive the result.
  SealPermit next_permit();

 private:
  friend class SealPermit;
  const SecretKey file_key_;
  std::array<std::uint8_t, 24> salt_{};
  SecretKey key_;
  std::atomic<std::uint64_t> count_{0};
};

// Decrypts `sealed`, the content without its tag, into `out`, which has the same size. Returns `damaged`, and zeros
// `out`, if key, header, offset or content are not those that were sealed.
Status unseal(const SecretKey& file_key, const ChunkHeader& header, ByteView encoded_header, std::uint64_t file_offset,
              ByteView sealed, ByteView tag, MutableBytes out);

}  // namespace vnetfs::chunker

// Encrypts what a node writes to its disk, with the node's data key. docs/formats/encryption.md specifies it.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string_view>

#include "base/aead.h"
#include "base/id.h"

namespace vnetfs {

// Determines the key and the GCM nonce of one message, and is stored with it.
struct SaltedNonce {
  std::array<std::uint8_t, 16> salt{};
  std::uint64_t counter = 0;

  SaltedNonce plus(std::uint64_t count) const { return {salt, counter + count}; }
};
static_assert(sizeof(SaltedNonce) == 24, "it is stored as it is");

// Can be used from any thread. Where a pointer to it is null, nothing is encrypted.
class Cipher {
 public:
  // Sealed bytes begin with their nonce and their tag.
  static constexpr std::size_t kSealBytes = sizeof(SaltedNonce) + kTagSize;

  // Draws the salt of this start from `random`.
  Cipher(const SecretKey& data_key, Random& random);
  Cipher(Cipher&&) noexcept;
  Cipher& operator=(Cipher&&) noexcept;
  ~Cipher();

  // For small files and records. `context` names what the bytes are; open() needs the same, or returns `damaged`.
  ByteVector seal(ByteView context, ByteView plain) const;
  Result<ByteVector> open(ByteView context, ByteView sealed) const;
  // The same without a copy: the plaintext follows the first kSealBytes.
  void seal_in_place(ByteView context, MutableBytes bytes) const;
  [[nodiscard]] bool open_in_place(ByteView context, MutableBytes bytes) const;

  // For callers that store nonces and tags elsewhere. Returns the first of `count` nonces; use each at most once.
  SaltedNonce reserve_nonces(std::uint64_t count) const;
  // `out` has the size of `plain`, and either is the same memory or does not overlap.
  void encrypt(const SaltedNonce& nonce, ByteView context, ByteView plain, MutableBytes out, MutableBytes tag) const;
  // In place. Returns false, and zeros `bytes`, unless all arguments are those of encrypt().
  [[nodiscard]] bool decrypt(const SaltedNonce& nonce, ByteView context, MutableBytes bytes, ByteView tag) const;

  // A permutation of all ids, and its inverse. It depends on the data key only.
  Id encipher(const Id& id) const;
  Id decipher(const Id& id) const;

  // Identifies the data key without revealing it. Never 0.
  std::uint64_t key_id() const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

// What a file records about its key: 0 if it is not encrypted.
inline std::uint64_t key_id_of(const Cipher* cipher) { return cipher ? cipher->key_id() : 0; }
// Returns `bad_config`, naming `path`, unless `cipher` is the right one for a file that records `key_id`.
Status check_key_id(std::uint64_t key_id, const Cipher* cipher, std::string_view path);

}  // namespace vnetfs

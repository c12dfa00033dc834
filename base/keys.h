// Encryption keys. A node or a directory of backups has a random data key, which is stored wrapped (encrypted) with a
// key that only the user has.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "base/codec.h"
#include "base/random.h"
#include "base/result.h"

namespace vnetfs {

// A 256-bit secret, erased from memory on destruction.
class SecretKey {
 public:
  static constexpr std::size_t kSize = 32;
  SecretKey() = default;
  explicit SecretKey(const std::array<std::uint8_t, kSize>& bytes) : bytes_(bytes) {}
  SecretKey(const SecretKey&) = default;
  SecretKey& operator=(const SecretKey&) = default;
  ~SecretKey();

  static SecretKey generate(Random& random);
  // Derives an independent key for one purpose, as HMAC-SHA-256 of the label and the salt.
  SecretKey derive(std::string_view label, ByteView salt) const;
  ByteView bytes() const { return bytes_; }

 private:
  std::array<std::uint8_t, kSize> bytes_{};
};

enum class KeySource : std::uint8_t { key_file = 0, passphrase = 1 };
constexpr KeySource max_enum_value(KeySource) { return KeySource::passphrase; }

// How a user's key is derived from a passphrase. All zeros for a key file.
struct KeyOrigin {
  static constexpr std::size_t kSaltSize = 16;
  KeySource source = KeySource::key_file;
  std::uint8_t scrypt_log_n = 0;
  std::uint8_t scrypt_r = 0;
  std::uint8_t scrypt_p = 0;
  std::array<std::uint8_t, kSaltSize> salt{};

  bool operator==(const KeyOrigin&) const = default;
  VORTEX_FIELDS(source, scrypt_log_n, scrypt_r, scrypt_p, salt)
};

// A key that a user has. Deriving it from a passphrase deliberately takes about 60 ms and 32 MiB, so it should be kept.
class UserKey {
 public:
  // Derives a key with a new salt, for wrapping. The passphrase must not be empty.
  static Result<UserKey> from_passphrase(std::string_view passphrase, Random& random);
  // Derives the key that `origin` describes, for unwrapping. Returns `unsupported` if its scrypt parameters are weaker
  // than those of new keys, or far more expensive.
  static Result<UserKey> from_passphrase(std::string_view passphrase, const KeyOrigin& origin);
  // 32 bytes, or 64 hexadecimal digits with an optional line feed.
  static Result<UserKey> from_key_file(ByteView content);

  const KeyOrigin& origin() const { return origin_; }
  const SecretKey& key() const { return key_; }

 private:
  UserKey(const SecretKey& key, const KeyOrigin& origin) : key_(key), origin_(origin) {}
  SecretKey key_;
  KeyOrigin origin_;
};

// A data key, encrypted with a user's key; not secret. Part of the format of backups.
struct WrappedKey {
  static constexpr std::uint8_t kVersion = 1;
  std::uint8_t version = kVersion;
  KeyOrigin origin;
  std::array<std::uint8_t, 32> salt{};  // derives a one-time key from the user's key
  std::array<std::uint8_t, 32> key{};
  std::array<std::uint8_t, 16> tag{};

  bool operator==(const WrappedKey&) const = default;
  VORTEX_FIELDS(version, origin, salt, key, tag)
};

WrappedKey wrap(const SecretKey& data_key, const UserKey& user_key, Random& random);
// Returns `permission_denied` if the user's key is wrong or the wrapped key was modified.
Result<SecretKey> unwrap(const WrappedKey& wrapped, const UserKey& user_key);
// Rotates the user's key: wraps the same data key with another user key. No data changes.
Result<WrappedKey> rewrap(const WrappedKey& wrapped, const UserKey& from, const UserKey& to, Random& random);

}  // namespace vnetfs

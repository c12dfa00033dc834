// The Hello messages, with which both sides of a connection authenticate before the first frame.
// docs/formats/network-protocol.md describes their layout, order and proofs. This part of the protocol is the same in
// all versions.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/codec.h"
#include "base/network.h"
#include "net/handshaker.h"
#include "net/identity.h"

namespace vnetfs::net {

inline constexpr std::uint32_t kHelloMagic = 0x484e5856;  // "VXNH" on the wire
inline constexpr std::size_t kHelloHeaderSize = 8;        // magic, kind, a zero byte, length (2 bytes)
inline constexpr std::size_t kHelloBodyMax = 2048;
inline constexpr std::size_t kCredentialNameMax = 64;
inline constexpr std::size_t kHelloHostMax = 255;
inline constexpr std::size_t kHelloExtensionsMax = 512;
inline constexpr std::size_t kRefusalTextMax = 256;
inline constexpr std::size_t kClusterKeysMax = 2;  // the current one and, during a replacement, the previous one

enum class HelloKind : std::uint8_t { hello = 1, answer = 2, proof = 3, welcome = 4, refusal = 5 };

// The credential with which the connecting side authenticates.
enum class CredentialKind : std::uint8_t {
  cluster_secret,  // a member
  access_key,      // a client
  join_token,      // a joiner
  identity,        // a member that missed the replacement of the cluster secret and fetches the new one
};
constexpr CredentialKind max_enum_value(CredentialKind) { return CredentialKind::identity; }
Role role_of(CredentialKind credential_kind);
// These transfer the cluster secret.
constexpr bool needs_encryption(CredentialKind credential_kind) {
  return credential_kind == CredentialKind::join_token || credential_kind == CredentialKind::identity;
}
constexpr bool needs_identity(CredentialKind credential_kind) { return credential_kind != CredentialKind::access_key; }

using Nonce = std::array<std::uint8_t, 32>;
using Mac = Id;

// The first message of the connecting side.
struct Hello {
  static constexpr HelloKind kKind = HelloKind::hello;
  std::uint16_t version_min = 0;
  std::uint16_t version_max = 0;
  ClusterId cluster;  // zero if a client does not know it
  CredentialKind credential_kind = CredentialKind::cluster_secret;
  Purpose purpose = Purpose::control;
  std::string credential;  // id of the access key or join token
  PublicKey public_key{};  // zero: no identity
  std::uint64_t boot_epoch = 0;
  Address address;  // where this side listens; empty if it does not
  Nonce nonce{};
  ByteVector extensions;  // a LevelRange; what follows it is ignored, but covered by the proofs
  VORTEX_FIELDS(version_min, version_max, cluster, credential_kind, purpose, credential, public_key, boot_epoch,
                address, nonce, extensions)
};

// The first message of the accepting side, which is always a member.
struct Answer {
  static constexpr HelloKind kKind = HelloKind::answer;
  std::uint16_t version_min = 0;
  std::uint16_t version_max = 0;
  ClusterId cluster;
  PublicKey public_key{};
  std::uint64_t boot_epoch = 0;
  Address address;
  Nonce nonce{};
  ByteVector extensions;
  VORTEX_FIELDS(version_min, version_max, cluster, public_key, boot_epoch, address, nonce, extensions)
};

// A proof of knowing a key. `epoch` is that of the cluster secret, and 0 for other keys.
struct KeyedProof {
  std::uint32_t epoch = 0;
  Mac mac;
  VORTEX_FIELDS(epoch, mac)
};

struct Proof {
  static constexpr HelloKind kKind = HelloKind::proof;
  std::vector<KeyedProof> keyed;       // one for each key that this side holds for its role, newest first
  std::optional<Signature> signature;  // by its identity, if TLS has not proven that
  VORTEX_FIELDS(keyed, signature)
};

// The proof of the accepting side. It completes the handshake.
struct Welcome {
  static constexpr HelloKind kKind = HelloKind::welcome;
  KeyedProof keyed;
  std::optional<Signature> signature;
  VORTEX_FIELDS(keyed, signature)
};

// Sent instead of an answer or a welcome; the last message.
struct Refusal {
  static constexpr HelloKind kKind = HelloKind::refusal;
  std::uint16_t code = 0;  // Error::number()
  std::uint32_t retry_after_ms = 0;
  std::string message;
  VORTEX_FIELDS(code, retry_after_ms, message)
};

// Encodes header and body. The fields must be within their limits.
template <class Message>
ByteVector make_hello(const Message& message);

struct HelloHeader {
  HelloKind kind = HelloKind::hello;
  std::uint16_t length = 0;
};
Result<HelloHeader> parse_hello_header(ByteView header);

// Decodes and validates a message. `bad_message` if it is malformed or exceeds a limit.
template <class Message>
Result<Message> parse_hello(ByteView body);

Refusal make_refusal(const Error& error);
// The error for the refused side. The text is not trusted: it is truncated, and only printable characters are kept.
Error to_error(const Refusal& refusal);

// The first level alone, if the extensions name none.
LevelRange levels_in(ByteView extensions);
// Refuses a node whose program is too old for the cluster. It may still catch up, and so learns why.
Status check_peer_levels(CredentialKind credential_kind, ByteView extensions, FormatLevel level);

// The highest version in both ranges, or nothing.
std::optional<std::uint16_t> common_version(std::uint16_t min_a, std::uint16_t max_a, std::uint16_t min_b,
                                            std::uint16_t max_b);

// All messages of a handshake so far, and proofs over them. Both sides keep a transcript; if these differ, the proofs
// fail.
class Transcript {
 public:
  enum class Side : std::uint8_t { initiator, acceptor };

  // `binding` is the channel binding of TLS. Without TLS the nonces alone make the transcript unique.
  explicit Transcript(const std::optional<Id>& binding);
  void add(ByteView message);

  // A proof names its side, so that it cannot be reflected to its sender.
  Mac mac(Side side, ByteView key) const;
  bool verify_mac(Side side, ByteView key, const Mac& proof) const {
    return equal_constant_time(mac(side, key).bytes, proof.bytes);
  }
  Signature sign(Side side, const Identity& identity) const;
  bool verify(Side side, const PublicKey& key, const Signature& signature) const;

 private:
  ByteVector statement(Side side) const;
  ByteVector messages_;
};

}  // namespace vnetfs::net

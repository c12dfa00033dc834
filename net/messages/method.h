// The properties of a method: its row in the message table, without its types.
#pragma once

#include <cstdint>
#include <span>

namespace vnetfs::net {

// The role of a peer, as proven by the handshake.
enum class Role : std::uint8_t {
  unauthenticated,  // not authenticated
  joiner,           // has a join token
  client,           // has an access key
  member,           // has the cluster secret
};
constexpr Role max_enum_value(Role) { return Role::member; }
const char* to_string(Role role);

// The peers that may call a method. Members may call every method.
enum class Caller : std::uint8_t { anyone, joiner, client, admin, member };

// The order of sending. `bulk` uses a separate connection.
enum class Priority : std::uint8_t { control, normal, bulk };
inline constexpr int kPriorities = 3;

// How a corrupted payload is detected.
enum class PayloadChecksum : std::uint8_t {
  frame,  // by an XXH3 checksum in the frame header, which the receiver verifies
  own,    // by checksums in the payload itself, which its consumer must verify
};

struct MethodInfo {
  std::uint16_t number;
  const char* name;
  std::uint32_t body_max;  // for request and response
  std::uint32_t request_payload_max;
  std::uint32_t response_payload_max;
  PayloadChecksum payload_checksum;
  bool idempotent;  // executing it twice has the same effect as once, so a caller may resend it
  Caller caller;
  Priority priority;
};

// Null if there is no such method.
const MethodInfo* find_method(std::uint16_t number);
// What holds for any method of another version.
MethodInfo unlisted_method(std::uint16_t number);
// In order of their numbers.
std::span<const MethodInfo> all_methods();

// `administrator`: the peer has an administration key.
constexpr bool may_call(Role role, Caller caller, bool administrator = false) {
  switch (caller) {
    case Caller::anyone:
      return true;
    case Caller::joiner:
      return role == Role::joiner || role == Role::member;
    case Caller::client:
      return role == Role::client || role == Role::member;
    case Caller::admin:
      return (role == Role::client && administrator) || role == Role::member;
    case Caller::member:
      return role == Role::member;
  }
  return false;
}

}  // namespace vnetfs::net

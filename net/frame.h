// A frame: a fixed header, a body encoded by the codec, and a payload of raw bytes. docs/formats/network-protocol.md
// has the format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <type_traits>

#include "base/bytes.h"
#include "base/codec.h"
#include "base/result.h"

namespace vnetfs::net {

inline constexpr std::uint32_t kFrameMagic = 0x464e5856;  // "VXNF" on the wire
// The protocol version of this program, and the oldest version that it supports. Programs with version 1 give large
// chunks other ids, so nodes would take what they store for damaged.
inline constexpr std::uint8_t kVersion = 2;
inline constexpr std::uint8_t kVersionOldest = 2;

enum class Kind : std::uint8_t {
  request = 1,
  response = 2,
  error = 3,    // response to a failed request; body: ErrorBody
  cancel = 4,   // the caller no longer waits for the response; no response is sent
  ping = 5,     // answered immediately by a pong with the same id
  pong = 6,     //
  goodbye = 7,  // the last frame of its sender, with the reason; body: GoodbyeBody
  pause = 8,    // between members: a payer uses too much time; id: the payer, and above its 16 bits the microseconds
  // To a client, before the response: another node leads the partition of its request. id: see Redirect.
  redirect = 9,
};
inline constexpr std::uint8_t kKindMax = 9;

// What a frame of the kind `redirect` says.
struct Redirect {
  static constexpr std::uint64_t kLeaderMask = ~std::uint64_t(0xffff);
  std::uint16_t partition = 0;
  std::uint64_t leader = 0;  // the prefix of its id, within the mask

  static Redirect in(std::uint64_t id) { return {static_cast<std::uint16_t>(id), id & kLeaderMask}; }
  std::uint64_t id() const { return (leader & kLeaderMask) | partition; }
  bool names(const NodeId& node) const { return (node.prefix() & kLeaderMask) == leader; }
};

// The id of a notice: a request that gets neither a response nor an error.
inline constexpr std::uint64_t kNoticeId = 0;

// Bits of FrameHeader::flags. All other bits are zero.
inline constexpr std::uint16_t kFlagPayloadChecksum = 1;  // payload_checksum is set
inline constexpr std::uint16_t kFlagPartition = 2;  // a client's request: `payer` is the partition that it concerns

// The layout on the wire: little-endian, without gaps.
struct FrameHeader {
  std::uint32_t magic = kFrameMagic;
  std::uint8_t version = kVersion;
  Kind kind{};
  std::uint16_t method = 0;  // also in responses and errors; 0 in all other kinds
  std::uint16_t flags = 0;
  std::uint16_t payer = 0;        // requests only: a LoopPayer
  std::uint32_t deadline_ms = 0;  // requests only: the caller's remaining time, counted from arrival
  std::uint64_t request_id = 0;   // chosen by the caller, increasing on a connection; 0 in goodbye and notices
  std::uint32_t body_length = 0;
  std::uint32_t payload_length = 0;
  std::uint64_t body_checksum = 0;     // XXH3 of the body; 0 when it is empty
  std::uint64_t payload_checksum = 0;  // XXH3 of the payload, if the method uses it
  std::uint64_t header_checksum = 0;   // XXH3 of all preceding bytes
};
inline constexpr std::size_t kFrameHeaderSize = 56;
static_assert(sizeof(FrameHeader) == kFrameHeaderSize && std::is_trivially_copyable_v<FrameHeader>);
static_assert(offsetof(FrameHeader, method) == 6 && offsetof(FrameHeader, deadline_ms) == 12 &&
              offsetof(FrameHeader, request_id) == 16 && offsetof(FrameHeader, payload_length) == 28 &&
              offsetof(FrameHeader, payload_checksum) == 40 && offsetof(FrameHeader, header_checksum) == 48);

// Sets the header checksum and writes the header to `out`, which has kFrameHeaderSize bytes.
void store_header(FrameHeader header, std::uint8_t* out);
// Verifies the checksum first, then magic, kind, flags, method and limits, and that the version is the negotiated one.
// After an error the connection must be closed.
Result<FrameHeader> load_header(const std::uint8_t* in, std::uint8_t version = kVersion);

// The checksum of a body: XXH3, or 0 if it is empty.
std::uint64_t body_checksum(ByteView body);
std::uint64_t payload_checksum(const Buffer& payload);

inline constexpr std::size_t kReasonMax = 512;  // bytes of text in an error or goodbye; longer texts are truncated

// Converts an error that a peer has reported. `cancelled` and `unreachable` have a special meaning on this side (they
// end a task, and guarantee that a request was not executed), so they become `closed`. The retry delay is limited to
// kRetryAfterMaxMs.
Error reported_error(std::uint16_t code, std::uint32_t retry_after_ms, std::string text);

struct ErrorBody {
  std::uint16_t code = 0;  // Error::number()
  std::uint32_t retry_after_ms = 0;
  std::string message;
  VORTEX_FIELDS(code, retry_after_ms, message)

  ErrorBody() = default;
  explicit ErrorBody(const Error& error);
  Error to_error() const;  // see reported_error()
};

struct GoodbyeBody {
  std::uint16_t code = 0;  // Error::number()
  // The sender has not executed any request with a greater id, and will not.
  std::uint64_t last_request = 0;
  std::string message;
  VORTEX_FIELDS(code, last_request, message)
};

inline constexpr std::uint32_t kErrorBodyMax = 2 + 4 + 4 + kReasonMax;
inline constexpr std::uint32_t kGoodbyeBodyMax = 2 + 8 + 4 + kReasonMax;

}  // namespace vnetfs::net

#include "net/frame.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "base/error.h"
#include "base/hash.h"
#include "base/limits.h"
#include "net/limits.h"
#include "net/messages/method.h"

namespace vnetfs::net {

namespace {

constexpr std::size_t kSummed = offsetof(FrameHeader, header_checksum);

Error malformed(const char* what) { return Error(Code::bad_message, what); }

Status check_request_or_response(const FrameHeader& header, bool request) {
  if (header.method == 0) return malformed("missing method");
  const MethodInfo* listed = find_method(header.method);
  const MethodInfo method = listed ? *listed : unlisted_method(header.method);
  if (header.body_length > method.body_max) return Error(Code::too_large, "the body exceeds the method's limit");
  std::uint32_t payload_max = request ? method.request_payload_max : method.response_payload_max;
  if (header.payload_length > payload_max) return Error(Code::too_large, "the payload exceeds the method's limit");
  bool summed = header.payload_length > 0 && method.payload_checksum == PayloadChecksum::frame;
  if ((listed || header.payload_length == 0) && summed != ((header.flags & kFlagPayloadChecksum) != 0))
    return malformed("missing or unexpected payload checksum");
  if (!request && header.deadline_ms != 0) return malformed("deadline in a response");
  return Status();
}

Status check_plain(const FrameHeader& header, std::uint32_t body_max) {
  if (header.payload_length != 0 || header.flags != 0) return malformed("unexpected payload");
  if (header.deadline_ms != 0) return malformed("unexpected deadline");
  if (header.body_length > body_max) return Error(Code::too_large, "the body exceeds the limit");
  return Status();
}

Status check_fields(const FrameHeader& header) {
  const int known_flags = kFlagPayloadChecksum | (header.kind == Kind::request ? kFlagPartition : 0);
  if ((header.flags & ~known_flags) != 0) return malformed("reserved bits are set");
  if (header.payer != 0 && header.kind != Kind::request) return malformed("unexpected payer");
  if (!(header.flags & kFlagPayloadChecksum) && header.payload_checksum != 0)
    return malformed("payload checksum without its flag");
  if (header.kind != Kind::request && (header.request_id == 0) != (header.kind == Kind::goodbye))
    return malformed("invalid request id");
  switch (header.kind) {
    case Kind::request:
      return check_request_or_response(header, true);
    case Kind::response:
      return check_request_or_response(header, false);
    case Kind::error:
      if (header.method == 0) return malformed("missing method");
      return check_plain(header, kErrorBodyMax);
    case Kind::cancel:
    case Kind::ping:
    case Kind::pong:
    case Kind::pause:
    case Kind::redirect:
      if (header.method != 0) return malformed("unexpected method");
      if (header.body_length != 0 || header.body_checksum != 0) return malformed("unexpected body");
      return check_plain(header, 0);
    case Kind::goodbye:
      if (header.method != 0) return malformed("unexpected method");
      return check_plain(header, kGoodbyeBodyMax);
  }
  return malformed("unknown frame kind");
}

std::string cut(std::string_view text) { return std::string(text.substr(0, kReasonMax)); }

}  // namespace

void store_header(FrameHeader header, std::uint8_t* out) {
  std::memcpy(out, &header, kSummed);
  store_le(out + kSummed, xxh3(ByteView(out, kSummed)));
}

Result<FrameHeader> load_header(const std::uint8_t* in, std::uint8_t version) {
  FrameHeader header;
  std::memcpy(&header, in, kFrameHeaderSize);
  // Magic first, so that the error for an unknown protocol is specific.
  if (header.magic != kFrameMagic) return malformed("not a VortexNetFS frame");
  if (header.header_checksum != xxh3(ByteView(in, kSummed))) return malformed("header checksum mismatch");
  if (header.version != version)
    return Error(Code::unsupported_version,
                 "frame version " + std::to_string(header.version) + ", expected " + std::to_string(version));
  RETURN_IF_ERROR(check_fields(header));
  return header;
}

std::uint64_t body_checksum(ByteView body) { return body.empty() ? 0 : xxh3(body); }

std::uint64_t payload_checksum(const Buffer& payload) {
  return payload.size() <= kChunkCheckBlock ? xxh3(payload) : xxh3_of_checksums(payload.block_checksums());
}

ErrorBody::ErrorBody(const Error& error)
    : code(error.number()), retry_after_ms(error.retry_after_ms()), message(cut(error.message())) {}

Error ErrorBody::to_error() const { return reported_error(code, retry_after_ms, cut(message)); }

Error reported_error(std::uint16_t code, std::uint32_t retry_after_ms, std::string text) {
  Error reported = Error::from_number(code, text);
  if (reported.is(Code::cancelled) || reported.is(Code::unreachable)) reported = Error(Code::closed, std::move(text));
  return std::move(reported).with_retry_after(std::min(retry_after_ms, kRetryAfterMaxMs));
}

}  // namespace vnetfs::net

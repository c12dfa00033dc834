// Messages that every node serves.
#pragma once

#include <string>
#include <vector>

#include "base/codec.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// The response has the same data and payload.
struct EchoRequest {
  ByteVector data;
  VORTEX_FIELDS(data)
};
struct EchoResponse {
  ByteVector data;
  VORTEX_FIELDS(data)
};

struct EchoBulkRequest {
  std::uint32_t answer_bytes = 0;  // size of the response payload: the first bytes of the request's
  VORTEX_FIELDS(answer_bytes)
};
struct EchoBulkResponse {
  std::uint32_t received_bytes = 0;
  VORTEX_FIELDS(received_bytes)
};

// clang-format off
#define VORTEX_BASIC_MESSAGES(X) \
  X(2, Echo,     EchoRequest,     EchoResponse,     64 * kKiB, kPayloadMax, kPayloadMax, frame, true, anyone, normal) \
  X(3, EchoBulk, EchoBulkRequest, EchoBulkResponse, 1 * kKiB,  kPayloadMax, kPayloadMax, own,   true, anyone, bulk)
// clang-format on
VORTEX_BASIC_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net

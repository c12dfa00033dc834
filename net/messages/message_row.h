// The format of a row of the message table. The rows are in net/messages/, below their messages;
// net/messages/message_table.h combines them.
//
//   X(number, name, request, response, body limit, payload limit of the request and of the response,
//     payload checksum, idempotent, allowed callers, priority)
//
// Each row has a number of its own.
#pragma once

#include "base/codec.h"
#include "base/limits.h"
#include "net/messages/method.h"

namespace vnetfs::net {

// A message without fields. The handler of a method with this response returns a Status.
struct Empty {
  VORTEX_FIELDS()
};

}  // namespace vnetfs::net

#define VORTEX_METHOD_INFO(num, Name, body, in, out, sum, again, who, prio) \
  MethodInfo { num, #Name, body, in, out, PayloadChecksum::sum, again, Caller::who, Priority::prio }

// The type that identifies a method in call<Echo>(…) and on<Echo>(…).
#define VORTEX_MESSAGE_TAG(num, Name, RequestType, ResponseType, ...)               \
  struct Name {                                                                     \
    using Request = RequestType;                                                    \
    using Response = ResponseType;                                                  \
    static constexpr MethodInfo kInfo = VORTEX_METHOD_INFO(num, Name, __VA_ARGS__); \
  };

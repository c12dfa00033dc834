// The input as the body of every message: what can be decoded must survive encoding and decoding it again.
#include "base/check.h"
#include "base/codec.h"
#include "net/frame.h"
#include "net/message_ref.h"
#include "net/messages/message_table.h"
#include "node/model/protocol/change_messages.h"
#include "node/model/protocol/chunk_messages.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/model/protocol/client_lease_messages.h"
#include "node/model/protocol/feed_messages.h"
#include "node/model/protocol/lookup_messages.h"
#include "node/model/protocol/mirror_messages.h"
#include "node/model/protocol/object_row.h"
#include "node/model/protocol/session_messages.h"
#include "node/model/protocol/trash_messages.h"
#include "node/model/protocol/upload_messages.h"

using namespace vnetfs;
using namespace vnetfs::net;

namespace {

template <class Message>
void try_decode(ByteView bytes) {
  Message message{};
  if (!Decodable(message).decode(bytes).ok()) return;
  const ByteVector known = encode(message);
  CHECK(equal(encode(*decode<Message>(known)), known));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 2) return 0;
  std::uint16_t method = load_le<std::uint16_t>(data);
  ByteView body(data + 2, size - 2);
  switch (method % 1024) {
    case 0:
      try_decode<ErrorBody>(body);
      break;
    case 1:
      try_decode<GoodbyeBody>(body);
      break;
    case 1023: {
      std::vector<node::ObjectRow> rows;
      (void)node::read_rows(body, rows).ok();
      break;
    }
#define X(num, Name, ...)               \
  case num:                             \
    if (method & 0x8000) {              \
      try_decode<Name::Request>(body);  \
    } else {                            \
      try_decode<Name::Response>(body); \
    }                                   \
    break;
      VORTEX_MESSAGES(X)
#undef X
    default:
      break;
  }
  return 0;
}

#include "net/tls_buffers.h"

#include "tests/unit/test.h"

namespace vnetfs::net {
namespace {

TEST_CASE("TLS has large buffers only while a large message is under way") {
  TlsBuffers buffers;
  buffers.prepare_send(kMiB);
  EXPECT_EQ(buffers.outgoing.capacity(), WireBuffer::kBulk);
  buffers.end_send();
  EXPECT_EQ(buffers.outgoing.capacity(), WireBuffer::kIdle);

  EXPECT_EQ(buffers.receive_space(kMiB).size(), WireBuffer::kBulk);
  buffers.received(100 * kKiB);
  buffers.incoming.used(100 * kKiB);
  EXPECT_EQ(buffers.receive_space(kKiB).size(), WireBuffer::kIdle);
}

}  // namespace
}  // namespace vnetfs::net

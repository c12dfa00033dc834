// Reads any bytes as the HTTP/2 frames of a gRPC client and of the server. How they are divided must not matter.
#include <algorithm>
#include <cstdint>

#include "base/check.h"
#include "tools/grpc/frame_filter.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace vnetfs;
  rpc::FrameFilter whole, divided;
  ByteVector at_once(data, data + size), one_by_one = at_once;
  auto pass = [&divided](std::uint8_t& byte) { return divided.from_client(MutableBytes(&byte, 1)); };
  CHECK(whole.from_client(at_once) == std::all_of(one_by_one.begin(), one_by_one.end(), pass));
  CHECK(at_once == one_by_one);
  whole.from_server(at_once);
  for (const std::uint8_t& byte : one_by_one) divided.from_server(ByteView(&byte, 1));
  CHECK(whole.streams() == divided.streams());
  return 0;
}

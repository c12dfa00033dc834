// Reads any bytes as a name from a gRPC client, and writes them as a name for one.
#include <algorithm>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "tools/grpc/names.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace vnetfs::rpc;
  std::string text(data, data + size);
  const std::string name = from_utf8(text);
  CHECK(std::count(name.begin(), name.end(), '/') == std::count(text.begin(), text.end(), '/'));
  std::erase(text, '\0');
  const std::string escaped = to_utf8(text);
  CHECK(to_utf8(escaped) == escaped);
  CHECK(from_utf8(escaped) == text);
  return 0;
}

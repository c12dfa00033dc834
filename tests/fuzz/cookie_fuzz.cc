// Reads any bytes as a Cookie header.
#include <cstdint>
#include <string>

#include "base/check.h"
#include "tools/console/cookie.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string header(data, data + size);
  for (std::string_view value : vnetfs::console::cookies_named(header, "a")) {
    CHECK(!value.contains(';'));
    CHECK(header.contains("a=" + std::string(value)));
  }
  // Other cookies cannot hide ours.
  const std::string longer = header + "; a=token";
  CHECK(vnetfs::console::cookies_named(longer, "a").back() == "token");
  return 0;
}

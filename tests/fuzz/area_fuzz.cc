// Reads any bytes as the writes in the memory that a program shares with the mount, while their number changes.
#include <algorithm>
#include <cstring>
#include <memory>

#include "base/check.h"
#include "chunker/extent.h"
#include "tools/mount/area_writes.h"

using namespace vnetfs;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const auto area = std::make_unique<preload::Area>();
  std::uint32_t states[3];
  if (size < sizeof(states)) return 0;
  std::memcpy(states, data, sizeof(states));
  void* table = area->writes;
  std::memset(table, 0, sizeof(area->writes));
  std::memcpy(table, data + sizeof(states), std::min(size - sizeof(states), sizeof(area->writes)));

  std::size_t count = 0, taken = 0;
  const mount::AreaWrites::Consumer check = [&](std::uint64_t offset, ByteView bytes) {
    CHECK(++count <= preload::kWritesMax && bytes.data() == area->bytes + taken);
    CHECK(!bytes.empty() && bytes.size() <= preload::kAreaBytes - taken);
    CHECK(offset < chunker::kFileSizeMax && offset + bytes.size() <= chunker::kFileSizeMax);
    taken += bytes.size();
  };
  mount::AreaWrites writes(*area);
  for (const std::uint32_t state : states) {
    area->state = state;
    writes.take(check);
  }
  writes.close(check);
  CHECK(area->state == 0);
  return 0;
}

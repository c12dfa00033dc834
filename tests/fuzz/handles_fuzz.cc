// Reads any bytes as the first bucket of a table of file handles.
#include <sys/mman.h>
#include <unistd.h>

#include "base/check.h"
#include "tools/mount/handle_table.h"

using namespace vnetfs;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  constexpr off_t kFirstBucketAt = 4096;
  const int file = ::memfd_create("handles", 0);
  mount::HandleTable table;
  CHECK(table.open("/proc/self/fd/" + std::to_string(file)).ok());
  CHECK(::pwrite(file, data, size, kFirstBucketAt) == static_cast<ssize_t>(size));
  ::close(file);
  const mount::HandleTable::Locations location{{7, std::string(size % 255 + 1, 'n')}, {8, "link"}};
  CHECK(table.set(0, location).ok() && *table.find(0) == location);
  CHECK(table.set(0, {}).ok() && table.find(0)->empty());
  return 0;
}

// Preloaded (LD_PRELOAD) into a node, which does not know about it. A sector that begins with kMark cannot be read. As
// on a disk, that lasts until it is written. With BAD_SECTOR_SECONDS, the first errors take that long to arrive.
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <string_view>
#include <thread>

namespace {

constexpr off_t kSector = 4096;
constexpr std::string_view kMark = "BAD SECTOR";

bool is_bad(int descriptor, off_t offset) {
  alignas(kSector) char sector[kSector];
  const long got = ::syscall(SYS_pread64, descriptor, sector, kSector, offset - offset % kSector);
  return got > 0 && std::string_view(sector, static_cast<std::size_t>(got)).starts_with(kMark);
}

void wait_for_drive() {
  static const char* const seconds = std::getenv("BAD_SECTOR_SECONDS");
  static const auto first_read = std::chrono::steady_clock::now();
  if (seconds) std::this_thread::sleep_until(first_read + std::chrono::seconds(std::strtol(seconds, nullptr, 10)));
}

}  // namespace

extern "C" ssize_t pread(int descriptor, void* into, std::size_t size, off_t offset) {
  const ssize_t got = ::syscall(SYS_pread64, descriptor, into, size, offset);
  if (got <= 0) return got;
  // Only the marks of the first and the last sector can be outside of what was read.
  const bool marked = std::string_view(static_cast<char*>(into), static_cast<std::size_t>(got)).contains(kMark);
  if (!marked && !is_bad(descriptor, offset) && !is_bad(descriptor, offset + got - 1)) return got;
  wait_for_drive();
  errno = EIO;
  return -1;
}

// Nodes use it for reads from the page cache, and fall back on pread().
extern "C" ssize_t preadv2(int, const iovec*, int, off_t, int) {
  errno = EAGAIN;
  return -1;
}

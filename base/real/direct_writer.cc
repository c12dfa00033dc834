#include "base/real/direct_writer.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string>

namespace vnetfs {

namespace {

// A larger block begins with a huge page. A transfer from scattered small pages can take several times as long.
constexpr std::size_t kStagedBytes = 2 << 20;

int write_all(int descriptor, std::uint64_t offset, ByteView bytes) {
  while (!bytes.empty()) {
    const ssize_t wrote = ::pwrite(descriptor, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (wrote < 0 && errno == EINTR) continue;
    // The device has larger blocks, or a short write has ended within one.
    if (wrote < 0) return errno == EINVAL ? ENOTSUP : errno;
    offset += static_cast<std::uint64_t>(wrote);
    bytes = bytes.subspan(static_cast<std::size_t>(wrote));
  }
  return 0;
}

int write_staged(int descriptor, const PagedWrite::Range& pages) {
  Buffer block = Buffer::allocate(kStagedBytes + 1);
  for (std::size_t done = 0; done < pages.bytes.size(); done += kStagedBytes) {
    const std::size_t size = std::min(pages.bytes.size() - done, kStagedBytes);
    std::memcpy(block.writable().data(), pages.bytes.data() + done, size);
    if (const int error = write_all(descriptor, pages.offset + done, block.view().first(size))) return error;
  }
  return 0;
}

}  // namespace

PagedWrite::PagedWrite(std::uint64_t offset, ByteView bytes) {
  constexpr std::size_t kPage = Buffer::kAlignment;
  const std::size_t before = std::min<std::size_t>(bytes.size(), (kPage - offset % kPage) % kPage);
  const std::size_t whole = (bytes.size() - before) / kPage * kPage;
  head = {offset, bytes.first(before)};
  pages = {offset + before, bytes.subspan(before, whole)};
  tail = {offset + before + whole, bytes.subspan(before + whole)};
}

// The flag cannot be set for the caller's descriptor, which other threads read from.
int write_direct(int descriptor, const PagedWrite::Range& pages) {
  const int direct = ::open(("/proc/self/fd/" + std::to_string(descriptor)).c_str(), O_WRONLY | O_DIRECT | O_CLOEXEC);
  if (direct < 0) return ENOTSUP;
  const int error = write_staged(direct, pages);
  ::close(direct);
  return error;
}

}  // namespace vnetfs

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
  std::uint64_t written = 0;
  std::size_t staged = 0;
  for (ByteView rest : pages.pieces) {
    while (!rest.empty()) {
      const ByteView next = rest.first(std::min(rest.size(), kStagedBytes - staged));
      std::memcpy(block.writable().data() + staged, next.data(), next.size());
      staged += next.size();
      rest = rest.subspan(next.size());
      if (staged < kStagedBytes && written + staged < pages.size) continue;
      if (const int error = write_all(descriptor, pages.offset + written, block.view().first(staged))) return error;
      written += staged;
      staged = 0;
    }
  }
  return 0;
}

}  // namespace

PagedWrite::PagedWrite(std::uint64_t offset, std::span<const ByteView> pieces) {
  std::uint64_t end = offset;
  for (ByteView piece : pieces) end += piece.size();
  constexpr std::uint64_t kPage = Buffer::kAlignment;
  head.offset = offset;
  pages.offset = std::min(end, (offset + kPage - 1) / kPage * kPage);
  tail.offset = std::max(pages.offset, end / kPage * kPage);
  for (ByteView rest : pieces) {
    while (!rest.empty()) {
      Range& range = offset < pages.offset ? head : offset < tail.offset ? pages : tail;
      const std::uint64_t range_end = offset < pages.offset ? pages.offset : offset < tail.offset ? tail.offset : end;
      const std::size_t size = std::min<std::uint64_t>(rest.size(), range_end - offset);
      range.pieces.push_back(rest.first(size));
      range.size += size;
      rest = rest.subspan(size);
      offset += size;
    }
  }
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

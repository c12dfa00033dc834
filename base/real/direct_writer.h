// Writes large ranges of a file without the page cache, which takes longer to fill and write back than the transfer
// itself.
#pragma once

#include <cstdint>

#include "base/bytes.h"

namespace vnetfs {

// A write, divided at the boundaries of pages. Only whole pages can bypass the cache, and the bytes around the write
// must not be written again: they may be durable already.
struct PagedWrite {
  PagedWrite(std::uint64_t offset, ByteView bytes);

  struct Range {
    std::uint64_t offset = 0;
    ByteView bytes;
  };
  Range head, pages, tail;
};

// Blocks. Writes `pages` with O_DIRECT to the file that is open as `descriptor`, and returns 0 or an errno. ENOTSUP
// means that the caller has to write them through the cache.
int write_direct(int descriptor, const PagedWrite::Range& pages);

}  // namespace vnetfs

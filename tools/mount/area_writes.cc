#include "tools/mount/area_writes.h"

#include <algorithm>

#include "chunker/extent.h"

namespace vnetfs::mount {

AreaWrites::AreaWrites(preload::Area& area) : area_(area) { area_.state = preload::Area::kOpen; }

void AreaWrites::take(const Consumer& consume) { take_until(area_.state, consume); }

void AreaWrites::close(const Consumer& consume) { take_until(area_.state.exchange(0), consume); }

void AreaWrites::take_until(std::uint32_t state, const Consumer& consume) {
  const std::uint32_t complete = std::min(state & ~preload::Area::kOpen, preload::kWritesMax);
  while (writes_ < complete) {
    const preload::Area::Write& write = area_.writes[writes_++];
    const std::uint64_t offset = write.offset, length = write.length;
    if (length == 0 || length > preload::kAreaBytes - bytes_ || offset > chunker::kFileSizeMax - length) {
      writes_ = preload::kWritesMax;
      return;
    }
    const ByteView bytes(area_.bytes + bytes_, length);
    bytes_ += length;
    consume(offset, bytes);
  }
}

}  // namespace vnetfs::mount

#include "base/real/read_ahead.h"

#include <fcntl.h>

#include <algorithm>

namespace vnetfs {

namespace {
// A hard disk is faster only for a single reader, which needs no seeks.
constexpr double kSlowBytesPerSecond = 200e6;
// The kernel can ignore the rest of a longer range.
constexpr std::size_t kAdvisedBytesMax = 128 << 10;
}  // namespace

std::size_t ReadAhead::begin(int descriptor, std::uint64_t offset, std::size_t size) {
  if (size < kRangeMin) return size;
  if (!slow_.load(std::memory_order_relaxed)) return kPiece;
  const std::lock_guard lock(advising_);
  for (std::size_t done = 0; done < size; done += kAdvisedBytesMax)
    ::posix_fadvise(descriptor, static_cast<off_t>(offset + done),
                    static_cast<off_t>(std::min(kAdvisedBytesMax, size - done)), POSIX_FADV_WILLNEED);
  return size;
}

void ReadAhead::end(std::size_t size, std::chrono::duration<double> taken) {
  if (size < kRangeMin) return;
  slow_.store(static_cast<double>(size) < taken.count() * kSlowBytesPerSecond, std::memory_order_relaxed);
}

}  // namespace vnetfs

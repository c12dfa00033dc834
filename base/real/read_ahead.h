// Chooses how large ranges of a file get into the page cache, by how fast its disk has been lately. What the
// kernel says about rotation is wrong for most virtual disks.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <mutex>

namespace vnetfs {

// A fast disk is read in pieces. The kernel then reads ahead while it copies, and caches in large pages, which later
// reads copy faster. A slow disk gets the whole range at once, or it would seek between the pieces of concurrent reads.
// Safe to call from any thread.
class ReadAhead {
 public:
  static constexpr std::size_t kRangeMin = 2 << 20, kPiece = 512 << 10;

  // Blocks. Returns the most bytes that one call should read of this range.
  std::size_t begin(int descriptor, std::uint64_t offset, std::size_t size);
  void end(std::size_t size, std::chrono::duration<double> taken);

 private:
  std::atomic<bool> slow_ = true;  // at first too, since that mistake costs less
  std::mutex advising_;            // so that ranges reach the disk one after the other
};

}  // namespace vnetfs

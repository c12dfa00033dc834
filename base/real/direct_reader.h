// Reads large ranges of a block device without the page cache, which is much slower to fill than that of a file.
// Data that is read repeatedly still gets into the cache. Safe to call from any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "base/bytes.h"
#include "base/lru_cache.h"

namespace vnetfs {

class DirectReader {
 public:
  // Whether the system provides huge pages, without which the cache may be faster.
  static bool is_worthwhile();
  // Opens the same device again, and may block.
  explicit DirectReader(int descriptor);
  ~DirectReader();

  // Blocks. False if the caller has to read through the cache: the range is small, cached, or was read before, or this
  // read has failed.
  bool try_read(std::uint64_t offset, MutableBytes into);

 private:
  static constexpr std::size_t kReadsRemembered = 8192;
  struct HugePage;
  std::unique_ptr<HugePage> take_page();
  bool is_cached(std::uint64_t offset) const;
  bool is_first_read(std::uint64_t offset);

  const int descriptor_;  // negative without support for O_DIRECT
  std::mutex mutex_;
  std::vector<std::unique_ptr<HugePage>> unused_;
  LruCache<std::uint64_t, bool> offsets_read_{kReadsRemembered};
};

}  // namespace vnetfs

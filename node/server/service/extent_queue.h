// Divides the extents of bytes that were stored together.
#pragma once

#include <algorithm>
#include <vector>

#include "base/check.h"
#include "chunker/extent.h"

namespace vnetfs::node {

class ExtentQueue {
 public:
  explicit ExtentQueue(const std::vector<chunker::Extent>& extents) : extents_(extents) {}

  std::vector<chunker::Extent> take(std::uint64_t length) {
    std::vector<chunker::Extent> taken;
    while (length > 0) {
      CHECK(next_ < extents_.size());
      const chunker::Extent& extent = extents_[next_];
      const std::uint64_t count = std::min(length, extent.length - used_);
      taken.push_back(extent.part(used_, count));
      length -= count;
      used_ += count;
      if (used_ < extent.length) break;
      ++next_;
      used_ = 0;
    }
    return taken;
  }

 private:
  const std::vector<chunker::Extent>& extents_;
  std::size_t next_ = 0;
  std::uint64_t used_ = 0;
};

}  // namespace vnetfs::node

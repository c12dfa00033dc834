#include "node/server/service/edit_memory.h"

#include <algorithm>

namespace vnetfs::node {

namespace {
constexpr std::uint32_t kMemoryRetryMs = 200;
// One in this many bytes is only for administrators and small changes.
constexpr std::size_t kReservedShare = 16;
// A change is small if it needs at most one in this many bytes: 4 MiB by default.
constexpr std::size_t kSmallShare = 128;
}  // namespace

Status EditMemory::Part::resize(std::size_t bytes) {
  if (bytes > bytes_) {
    const std::size_t all = memory_.bytes_max_;
    const bool uses_reserve = administrator_ || bytes <= all / kSmallShare;
    const std::size_t limit = uses_reserve ? all : all - all / kReservedShare;
    // A key gets only half, so that something is always left for another key.
    const std::size_t share = administrator_ ? 1 : 2;
    if (bytes > limit / share)
      return Error(Code::too_large, "the change concerns too many chunks of the file; make it in several steps");
    auto of_key = memory_.by_key_.find(access_key_);
    const std::size_t own = administrator_ || of_key == memory_.by_key_.end() ? bytes_ : of_key->second;
    const std::size_t left = limit - std::min(limit, memory_.used_ - own);
    if (own + (bytes - bytes_) > left / share)
      return Error(Code::busy, "other large changes of files use the memory for them").with_retry_after(kMemoryRetryMs);
  }
  set(bytes);
  return Status();
}

void EditMemory::Part::set(std::size_t bytes) {
  if (bytes == bytes_) return;
  std::size_t& own = memory_.by_key_[access_key_];
  CHECK(bytes_ <= own && own <= memory_.used_);
  memory_.used_ += bytes - bytes_;
  own += bytes - bytes_;
  if (own == 0) memory_.by_key_.erase(access_key_);
  bytes_ = bytes;
}

}  // namespace vnetfs::node

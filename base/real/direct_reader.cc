#include "base/real/direct_reader.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <fstream>
#include <string>
#include <utility>

namespace vnetfs {

namespace {
// Smaller reads gain more from the kernel's readahead.
constexpr std::size_t kDirectBytesMin = 2 << 20;
constexpr std::size_t kDirectAlignment = 4096;
constexpr std::size_t kHugePageBytes = 2 << 20, kHugePagesKept = 4;
}  // namespace

// A transfer into scattered small pages can take several times as long as one into this, and a copy.
struct DirectReader::HugePage {
  HugePage() {
    ::madvise(this, kHugePageBytes, MADV_HUGEPAGE);
    ::madvise(this, kHugePageBytes, MADV_DONTNEED);  // drops the small pages of an earlier use
  }
  alignas(kHugePageBytes) std::uint8_t bytes[kHugePageBytes];
};

DirectReader::DirectReader(int descriptor)
    : descriptor_(::open(("/proc/self/fd/" + std::to_string(descriptor)).c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC)) {}

DirectReader::~DirectReader() {
  if (descriptor_ >= 0) ::close(descriptor_);
}

// A read with RWF_NOWAIT would start readahead.
bool DirectReader::is_cached(std::uint64_t offset) const {
  const auto page = static_cast<std::size_t>(::getpagesize());
  void* mapped = ::mmap(nullptr, page, PROT_READ, MAP_SHARED, descriptor_, static_cast<off_t>(offset / page * page));
  if (mapped == MAP_FAILED) return false;
  unsigned char state = 0;
  ::mincore(mapped, page, &state);
  ::munmap(mapped, page);
  return (state & 1) != 0;
}

bool DirectReader::is_first_read(std::uint64_t offset) {
  const std::lock_guard lock(mutex_);
  return !std::exchange(offsets_read_[offset], true);
}

std::unique_ptr<DirectReader::HugePage> DirectReader::take_page() {
  const std::lock_guard lock(mutex_);
  if (unused_.empty()) return std::make_unique<HugePage>();
  std::unique_ptr<HugePage> page = std::move(unused_.back());
  unused_.pop_back();
  return page;
}

bool DirectReader::is_worthwhile() {
  std::string setting;
  std::getline(std::ifstream("/sys/kernel/mm/transparent_hugepage/enabled"), setting);
  return !setting.empty() && !setting.contains("[never]");
}

// The kernel first writes back any dirty pages of the range.
bool DirectReader::try_read(std::uint64_t offset, MutableBytes into) {
  if (descriptor_ < 0 || into.size() < kDirectBytesMin) return false;
  if (!is_first_read(offset) || is_cached(offset + into.size() / 2)) return false;
  std::unique_ptr<HugePage> page = take_page();
  while (!into.empty()) {
    const std::size_t skipped = offset % kDirectAlignment, end = std::min(skipped + into.size(), kHugePageBytes);
    const std::size_t aligned = (end + kDirectAlignment - 1) / kDirectAlignment * kDirectAlignment;
    if (std::cmp_less(::pread(descriptor_, page->bytes, aligned, static_cast<off_t>(offset - skipped)), end)) break;
    std::memcpy(into.data(), page->bytes + skipped, end - skipped);
    into = into.subspan(end - skipped);
    offset += end - skipped;
  }
  const std::lock_guard lock(mutex_);
  if (unused_.size() < kHugePagesKept) unused_.push_back(std::move(page));
  return into.empty();
}

}  // namespace vnetfs

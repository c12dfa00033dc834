#include "base/block_allocator.h"

#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <bit>
#include <mutex>
#include <new>
#include <utility>
#include <vector>

#include "base/sanitizers.h"

namespace vnetfs {

namespace {

constexpr std::align_val_t kAlignment{4096};
constexpr std::size_t kSmallestKept = std::size_t(4) << 10;  // smaller requests take a whole block of this size
constexpr std::size_t kLargestKept = std::size_t(16) << 20;

// A full chunk with its header is slightly larger than a power of two. The heap would round it up by a quarter, and
// huge pages would make that resident. So such blocks have classes of their own, and are mapped directly.
constexpr std::size_t kHugePageSize = std::size_t(2) << 20, kChunkSlack = std::size_t(64) << 10;

bool cached(std::size_t size) { return !kSanitized && size <= kLargestKept; }

// Four sizes per doubling, so that at most a fifth of a block is wasted, and one for chunks.
class SizeClass {
 public:
  static constexpr std::size_t kSteps = 4, kPerDoubling = kSteps + 1;

  explicit SizeClass(std::size_t index) : index_(index) {}
  static SizeClass of(std::size_t size) {
    size = std::max(size, kSmallestKept);
    const std::size_t power = std::bit_floor(size - 1);
    const bool chunk = power >= kHugePageSize && size <= power + kChunkSlack;
    const std::size_t steps = chunk ? 0 : 1 + (size - 1 - power) / (power / kSteps);
    return SizeClass(static_cast<std::size_t>(std::countr_zero(power)) * kPerDoubling + steps);
  }

  std::size_t index() const { return index_; }
  std::size_t size() const {
    const std::size_t power = std::size_t(1) << index_ / kPerDoubling;
    return power + (mapped() ? kChunkSlack : index_ % kPerDoubling * (power / kSteps));
  }
  std::uint8_t* allocate() const {
    return mapped() ? map_aligned() : static_cast<std::uint8_t*>(::operator new(size(), kAlignment));
  }
  void release(std::uint8_t* block) const {
    if (!mapped()) return ::operator delete(block, kAlignment);
    ::munmap(block, size());
  }

 private:
  bool mapped() const { return index_ % kPerDoubling == 0; }
  std::uint8_t* map_aligned() const {
    void* memory = ::mmap(nullptr, size() + kHugePageSize, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) throw std::bad_alloc();
    const std::size_t skipped = -reinterpret_cast<std::uintptr_t>(memory) % kHugePageSize;
    std::uint8_t* block = static_cast<std::uint8_t*>(memory) + skipped;
    if (skipped > 0) ::munmap(memory, skipped);
    ::munmap(block + size(), kHugePageSize - skipped);
    ::madvise(block, size(), MADV_HUGEPAGE);
    return block;
  }

  std::size_t index_;
};

class Cache {
 public:
  using Blocks = std::vector<std::pair<SizeClass, std::uint8_t*>>;

  std::uint8_t* take(std::size_t index) {
    std::lock_guard lock(mutex_);
    return lists_[index].blocks.empty() ? nullptr : pop(index);
  }
  void keep(std::size_t index, std::uint8_t* block) {
    std::lock_guard lock(mutex_);
    lists_[index].blocks.push_back(block);
    bytes_ += SizeClass(index).size();
  }
  // Unused blocks of at least `size` bytes, the largest first, as far as they exceed the limit.
  Blocks take_surplus(std::size_t size) {
    std::lock_guard lock(mutex_);
    Blocks taken;
    const std::size_t left = std::max(bytes_ - std::min(bytes_, size), kUnusedBlockBytesMax);
    for (std::size_t index = lists_.size() - 1; bytes_ > left; --index)
      while (bytes_ > left && !lists_[index].blocks.empty()) taken.emplace_back(SizeClass(index), pop(index));
    return taken;
  }
  Blocks take_untouched() {
    std::lock_guard lock(mutex_);
    Blocks taken;
    for (std::size_t index = 0; index < lists_.size(); ++index) {
      FreeList& list = lists_[index];
      const auto first = list.blocks.begin(), end = first + static_cast<std::ptrdiff_t>(list.untouched);
      for (auto block = first; block != end; ++block) taken.emplace_back(SizeClass(index), *block);
      list.blocks.erase(first, end);
      bytes_ -= list.untouched * SizeClass(index).size();
      list.untouched = list.blocks.size();
    }
    return taken;
  }
  std::size_t bytes() {
    std::lock_guard lock(mutex_);
    return bytes_;
  }

 private:
  struct FreeList {
    std::vector<std::uint8_t*> blocks;  // the most recently used last: it may still be in the CPU cache
    std::size_t untouched = 0;          // blocks at the front not used since take_untouched()
  };

  std::uint8_t* pop(std::size_t index) {
    FreeList& list = lists_[index];
    std::uint8_t* block = list.blocks.back();
    list.blocks.pop_back();
    list.untouched = std::min(list.untouched, list.blocks.size());
    bytes_ -= SizeClass(index).size();
    return block;
  }

  std::mutex mutex_;
  std::size_t bytes_ = 0;
  std::array<FreeList, std::bit_width(kLargestKept) * SizeClass::kPerDoubling> lists_;
};

// Never destroyed: blocks may be freed while the program ends.
Cache& cache() {
  static Cache& one = *new Cache;
  return one;
}

}  // namespace

std::uint8_t* allocate_block(std::size_t size) {
  if (!cached(size)) return static_cast<std::uint8_t*>(::operator new(size, kAlignment));
  const SizeClass wanted = SizeClass::of(size);
  if (std::uint8_t* block = cache().take(wanted.index())) return block;
  for (const auto& [own, block] : cache().take_surplus(wanted.size())) own.release(block);
  return wanted.allocate();
}

void free_block(std::uint8_t* block, std::size_t size) {
  if (!cached(size)) return ::operator delete(block, kAlignment);
  cache().keep(SizeClass::of(size).index(), block);
}

void free_unused_blocks() {
  for (const auto& [own, block] : cache().take_untouched()) own.release(block);
}

std::size_t unused_block_bytes() { return cache().bytes(); }

}  // namespace vnetfs

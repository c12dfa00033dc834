#include "base/block_allocator.h"

#include <algorithm>
#include <array>
#include <bit>
#include <mutex>
#include <new>
#include <vector>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define VORTEX_REUSE_BLOCKS 0  // reuse would hide errors from the sanitizers
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define VORTEX_REUSE_BLOCKS 0
#endif
#endif
#ifndef VORTEX_REUSE_BLOCKS
#define VORTEX_REUSE_BLOCKS 1
#endif

namespace vnetfs {

namespace {

constexpr std::align_val_t kAlignment{4096};
constexpr std::size_t kSmallestKept = std::size_t(4) << 10;  // smaller requests take a whole block of this size
constexpr std::size_t kLargestKept = std::size_t(16) << 20;

std::uint8_t* fresh(std::size_t size) { return static_cast<std::uint8_t*>(::operator new(size, kAlignment)); }

bool cached(std::size_t size) { return VORTEX_REUSE_BLOCKS != 0 && size <= kLargestKept; }

// Four sizes per doubling, so that at most a fifth of a block is wasted.
struct SizeClass {
  explicit SizeClass(std::size_t wanted) {
    wanted = std::max(wanted, kSmallestKept);
    std::size_t power = std::bit_floor(wanted);
    std::size_t step = power / 4;
    std::size_t steps = (wanted - power + step - 1) / step;
    size = power + steps * step;
    index = static_cast<std::size_t>(std::countr_zero(power)) * 4 + steps;
  }
  std::size_t size, index;
};

std::size_t size_of(std::size_t index) {
  const std::size_t power = std::size_t(1) << index / 4;
  return power + index % 4 * (power / 4);
}

class Cache {
 public:
  std::uint8_t* take(std::size_t index) {
    std::lock_guard lock(mutex_);
    FreeList& list = lists_[index];
    if (list.blocks.empty()) return nullptr;
    std::uint8_t* block = list.blocks.back();
    list.blocks.pop_back();
    list.untouched = std::min(list.untouched, list.blocks.size());
    bytes_ -= size_of(index);
    return block;
  }
  bool keep(std::size_t index, std::uint8_t* block) {
    std::lock_guard lock(mutex_);
    if (bytes_ + size_of(index) > kUnusedBlockBytesMax) return false;
    lists_[index].blocks.push_back(block);
    bytes_ += size_of(index);
    return true;
  }
  std::vector<std::uint8_t*> take_untouched() {
    std::lock_guard lock(mutex_);
    std::vector<std::uint8_t*> taken;
    for (std::size_t index = 0; index < lists_.size(); ++index) {
      FreeList& list = lists_[index];
      const auto first = list.blocks.begin(), end = first + static_cast<std::ptrdiff_t>(list.untouched);
      taken.insert(taken.end(), first, end);
      list.blocks.erase(first, end);
      bytes_ -= list.untouched * size_of(index);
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
  std::mutex mutex_;
  std::size_t bytes_ = 0;
  std::array<FreeList, 128> lists_;
};

// Never destroyed: blocks may be freed while the program ends.
Cache& cache() {
  static Cache& one = *new Cache;
  return one;
}

}  // namespace

std::uint8_t* allocate_block(std::size_t size) {
  if (!cached(size)) return fresh(size);
  SizeClass wanted(size);
  std::uint8_t* block = cache().take(wanted.index);
  return block ? block : fresh(wanted.size);
}

void free_block(std::uint8_t* block, std::size_t size) {
  if (cached(size) && cache().keep(SizeClass(size).index, block)) return;
  ::operator delete(block, kAlignment);
}

void free_unused_blocks() {
  for (std::uint8_t* block : cache().take_untouched()) ::operator delete(block, kAlignment);
}

std::size_t unused_block_bytes() { return cache().bytes(); }

}  // namespace vnetfs

#include "tools/vortex-node/huge_pages.h"

#include <jemalloc/jemalloc.h>
#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <ctime>
#include <string>
#include <utility>

#include "base/block_allocator.h"
#include "base/limits.h"
#include "base/real/process_memory.h"

namespace vnetfs {

namespace {
constexpr std::size_t kHugePage = 2 * kMiB;
// Address space that is allocated in small pages first. An idle node needs less.
constexpr std::size_t kSmallUpTo = 48 * kMiB;
// Growth per second up to which a process counts as idle, and growth in total from which it counts as growing.
constexpr std::size_t kIdleGrowthMax = 1 * kMiB, kGrowthMin = 32 * kMiB;
// Well below the 10 s between two scans of khugepaged. It refills what the allocator has returned, which looks like
// growth, and which the allocator does not return again.
constexpr int kIdleSeconds = 3;
// Resident memory that is not in use saves page faults, up to this much or a quarter of what is in use.
constexpr std::size_t kSpareBytesMax = 160 * kMiB;
// For so long after it had more, a process does without huge pages.
constexpr int kFrugalSeconds = 120;
// Processor time in a second up to which a process has no work.
constexpr std::clock_t kIdleTimeMax = CLOCKS_PER_SEC / 30;
// Each region is larger than the previous one. Memory beyond the last one comes in small pages.
constexpr std::size_t kRegionsMax = 256;

struct Region {
  std::atomic<void*> memory = nullptr;  // set last
  std::size_t size = 0;
};

extent_hooks_t default_hooks, own_hooks;
bool growing = false;  // set once, before there are other threads
std::atomic<std::size_t> taken = 0, regions_taken = 0;
std::array<Region, kRegionsMax> regions;

// Called when an arena needs more memory from the system, which is rare, since each request is larger. Must not
// allocate.
void* take(extent_hooks_t*, void* at, std::size_t size, std::size_t alignment, bool* zero, bool* commit,
           unsigned arena) {
  bool huge = growing && size >= kHugePage && taken.fetch_add(size) >= kSmallUpTo;
  void* memory = default_hooks.alloc(&default_hooks, at, size, huge ? std::max(alignment, kHugePage) : alignment, zero,
                                     commit, arena);
  const std::size_t index = memory && huge ? regions_taken.fetch_add(1) : kRegionsMax;
  if (index >= kRegionsMax) return memory;
  ::madvise(memory, size, MADV_HUGEPAGE);
  regions[index].size = size;
  regions[index].memory = memory;
  return memory;
}

// Agrees, as the allocator's own hook does on Linux. But that one first sets up the calling thread if it has only freed
// memory so far, and for that it allocates, while it holds the lock that this needs.
bool merge(extent_hooks_t*, void*, std::size_t, void*, std::size_t, bool, unsigned) { return false; }

void advise_all(int advice) {
  for (Region& region : regions)
    if (void* memory = region.memory) ::madvise(memory, region.size, advice);
}

// Buffers of many sizes and lifetimes leave gaps, which the allocator keeps for a while, and huge pages for good.
bool is_wasteful(std::size_t resident) {
  if (resident <= kSpareBytesMax) return false;
  std::uint64_t epoch = 1;
  std::size_t used = 0, size = sizeof(used);
  mallctl("epoch", nullptr, nullptr, &epoch, sizeof(epoch));
  return mallctl("stats.active", &used, &size, nullptr, 0) == 0 && used > kSpareBytesMax &&
         resident > used + std::max(kSpareBytesMax, used / 4);
}

void release_spare_pages() {
  mallctl(("arena." + std::to_string(MALLCTL_ARENAS_ALL) + ".purge").c_str(), nullptr, nullptr, nullptr, 0);
}
}  // namespace

void enable_huge_pages() {
  if (!mallctl) return;
  unsigned arenas = 0;
  std::size_t size = sizeof(arenas);
  if (mallctl("opt.narenas", &arenas, &size, nullptr, 0) != 0) return;
  extent_hooks_t* hooks = nullptr;
  size = sizeof(hooks);
  if (mallctl("arena.0.extent_hooks", &hooks, &size, nullptr, 0) != 0) return;
  default_hooks = own_hooks = *hooks;
  own_hooks.alloc = take;
  own_hooks.merge = merge;
  hooks = &own_hooks;
  for (unsigned i = 0; i < arenas; ++i)
    mallctl(("arena." + std::to_string(i) + ".extent_hooks").c_str(), nullptr, nullptr, &hooks, sizeof(hooks));
  growing = true;
}

void restart_allocator_thread() {
  bool enable = true;
  if (mallctl) mallctl("background_thread", nullptr, nullptr, &enable, sizeof(enable));
}

void release_memory_after_work() {
  static std::clock_t before = 0;
  static bool has_worked = false;
  const std::clock_t now = std::clock();
  const bool works = now - std::exchange(before, now) > kIdleTimeMax;
  if (!std::exchange(has_worked, works) || works) return;
  // The first call spares the blocks that were used recently.
  free_unused_blocks();
  free_unused_blocks();
  if (mallctl) release_spare_pages();
}

void adapt_huge_pages() {
  static std::size_t before = 0, least = 0;  // resident bytes: one second ago, and the minimum since it is idle
  static std::size_t disabled = 0;           // regions without huge pages
  static int idle_seconds = 0, frugal_seconds = 0;
  if (regions_taken == 0) return;
  const std::size_t resident = resident_bytes();
  idle_seconds = resident <= before + kIdleGrowthMax ? idle_seconds + 1 : 0;
  before = resident;
  least = std::min(least, resident);
  const bool wasteful = is_wasteful(resident);
  frugal_seconds = wasteful ? kFrugalSeconds : std::max(frugal_seconds - 1, 0);
  if ((idle_seconds >= kIdleSeconds || frugal_seconds > 0) && disabled != regions_taken) {
    disabled = regions_taken;
    least = resident;
    advise_all(MADV_NOHUGEPAGE);
  } else if (disabled > 0 && frugal_seconds == 0 && resident >= least + kGrowthMin) {
    disabled = 0;
    advise_all(MADV_HUGEPAGE);
  }
  if (wasteful) release_spare_pages();
}

}  // namespace vnetfs

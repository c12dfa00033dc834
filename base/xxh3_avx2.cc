// Compiled with -mavx2. It must use no inline function that other files use too: the linker could choose this copy.
#include "base/xxh3_avx2.h"

#ifdef __x86_64__
#define XXH_INLINE_ALL
#include <xxhash.h>

namespace vnetfs {

std::uint64_t xxh3_avx2(const void* bytes, std::size_t size, std::uint64_t seed) {
  return XXH3_64bits_withSeed(bytes, size, seed);
}

}  // namespace vnetfs
#endif

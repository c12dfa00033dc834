// XXH3 for processors with AVX2. The static library of xxHash has only the variant for SSE2.
#pragma once

#include <cstddef>
#include <cstdint>

namespace vnetfs {

// Only on x86-64. The caller checks the processor.
std::uint64_t xxh3_avx2(const void* bytes, std::size_t size, std::uint64_t seed);

}  // namespace vnetfs

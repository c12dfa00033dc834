// Reuses freed memory blocks: a fresh large block costs a page fault per 4 KiB, which takes longer than filling it, and
// aligned allocation is slow for small ones. Safe to call from any thread.
#pragma once

#include <cstddef>
#include <cstdint>

namespace vnetfs {

// While more is unused, a new block displaces unused ones. So all blocks exceed the peak in use by at most this size.
inline constexpr std::size_t kUnusedBlockBytesMax = std::size_t(64) << 20;

// Aligned to 4 KiB. Free a block with the size that it was allocated with.
std::uint8_t* allocate_block(std::size_t size);
void free_block(std::uint8_t* block, std::size_t size);
// Releases the blocks that were not used since the last call.
void free_unused_blocks();
// The size of all unused blocks.
std::size_t unused_block_bytes();

}  // namespace vnetfs

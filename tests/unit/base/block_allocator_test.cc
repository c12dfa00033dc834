#include "base/block_allocator.h"

#include <algorithm>
#include <vector>

#include "base/limits.h"
#include "tests/unit/test.h"

using namespace vnetfs;

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)  // with which nothing is kept

TEST_CASE("freed blocks are reused, and released after a period without use") {
  free_unused_blocks();
  free_unused_blocks();
  EXPECT_EQ(unused_block_bytes(), 0);
  std::vector<std::uint8_t*> blocks;
  for (int i = 0; i < 8; ++i) blocks.push_back(allocate_block(kMiB));
  for (std::uint8_t* block : blocks) free_block(block, kMiB);
  EXPECT_EQ(unused_block_bytes(), 8 * kMiB);
  free_unused_blocks();  // every block was used since the last call
  EXPECT_EQ(unused_block_bytes(), 8 * kMiB);

  for (int i = 0; i < 3; ++i) {
    std::uint8_t* again = allocate_block(kMiB);
    EXPECT_EQ(again, blocks.back());
    free_block(again, kMiB);
  }
  free_unused_blocks();
  EXPECT_EQ(unused_block_bytes(), kMiB);
  free_unused_blocks();
  EXPECT_EQ(unused_block_bytes(), 0);
}

TEST_CASE("the blocks of a burst are kept for the next one, but give way to other sizes") {
  free_unused_blocks();
  free_unused_blocks();
  const auto burst = [](std::size_t size, std::size_t total) {
    std::vector<std::uint8_t*> blocks(total / size);
    for (std::uint8_t*& block : blocks) block = allocate_block(size);
    const std::size_t unused = unused_block_bytes();
    for (std::uint8_t* block : blocks) free_block(block, size);
    return unused;
  };
  constexpr std::size_t kLimit = kUnusedBlockBytesMax;
  burst(8 * kMiB, 3 * kLimit);
  EXPECT_EQ(unused_block_bytes(), 3 * kLimit);
  EXPECT_EQ(burst(8 * kMiB, 3 * kLimit), 0);
  EXPECT_EQ(burst(16 * kMiB, kLimit), 2 * kLimit);
  EXPECT_EQ(burst(4 * kMiB, 3 * kLimit), kLimit);
}

TEST_CASE("the cache counts its blocks by size") {
  free_unused_blocks();
  free_unused_blocks();
  for (std::size_t size : {std::size_t(1), 5 * kKiB, 7 * kKiB, 8 * kKiB, 3 * kMiB + 1, 16 * kMiB}) {
    free_block(allocate_block(size), size);
    const std::size_t kept = unused_block_bytes();
    EXPECT_GE(kept, size);
    EXPECT_LE(kept, std::max(size + size / 4, 4 * kKiB));
    free_unused_blocks();
    free_unused_blocks();
    EXPECT_EQ(unused_block_bytes(), 0);
  }
}

TEST_CASE("the block of a full chunk is hardly larger than the chunk") {
  free_unused_blocks();
  free_unused_blocks();
  const std::size_t size = 4 * kMiB + 64;
  std::uint8_t* block = allocate_block(size);
  block[0] = block[size - 1] = 1;
  free_block(block, size);
  EXPECT_EQ(unused_block_bytes(), 4 * kMiB + 64 * kKiB);
}

#endif
